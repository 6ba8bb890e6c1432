package main

import (
	"context"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"dfs/internal/base/parse"
)

// terminalOf returns the descriptor of standard input, if that is a terminal.
func terminalOf(c *cobra.Command) (descriptor int, isTerminal bool) {
	in, isFile := c.InOrStdin().(*os.File)
	if !isFile {
		return 0, false
	}
	return int(in.Fd()), term.IsTerminal(int(in.Fd()))
}

// readPipedText is parse.ReadText for standard input.
func readPipedText(ctx context.Context, c *cobra.Command, bytesMax int64) ([]byte, error) {
	var text []byte
	if err := untilStopped(ctx, func() (err error) {
		text, err = parse.ReadText(c.InOrStdin(), bytesMax)
		return err
	}); err != nil {
		return nil, err
	}
	return text, nil
}
