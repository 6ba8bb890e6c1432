package main

import (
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
