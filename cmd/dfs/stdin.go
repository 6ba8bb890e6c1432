package main

import (
	"bufio"
	"context"
	"io"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// terminalOf returns the descriptor of standard input, if that is a terminal.
func terminalOf(c *cobra.Command) (descriptor int, isTerminal bool) {
	in, isFile := c.InOrStdin().(*os.File)
	if !isFile {
		return 0, false
	}
	return int(in.Fd()), term.IsTerminal(int(in.Fd()))
}

// pastedBytesMax bounds a token or a URL on standard input.
const pastedBytesMax = 64 << 10

// readPasted asks a terminal for one line, or reads all of a pipe. Unlike an argument, no other user can see that.
func readPasted(c *cobra.Command, prompt string) (string, error) {
	_, isTerminal := terminalOf(c)
	in := bufio.NewReader(io.LimitReader(c.InOrStdin(), pastedBytesMax))
	var read []byte
	err := untilStopped(c.Context(), func() (err error) {
		if isTerminal {
			c.PrintErr(prompt)
			read, err = in.ReadBytes('\n')
		} else {
			read, err = io.ReadAll(in)
		}
		return err
	})
	if err != nil && err != io.EOF {
		return "", err
	}
	return string(read), nil
}

// readPipedText reads at most bytesMax bytes of standard input. A byte order mark chooses the encoding, and is dropped.
func readPipedText(ctx context.Context, c *cobra.Command, bytesMax int64) ([]byte, error) {
	var text []byte
	in := transform.NewReader(c.InOrStdin(), unicode.BOMOverride(transform.Nop))
	if err := untilStopped(ctx, func() (err error) {
		text, err = io.ReadAll(io.LimitReader(in, bytesMax))
		return err
	}); err != nil {
		return nil, err
	}
	return text, nil
}
