package main

import (
	"context"
	stderrors "errors"
	"fmt"
	"io"
	"os"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"dfs/backup/archive"
	"dfs/backup/backupset"
	"dfs/backup/online"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/flow"
	"dfs/internal/base/parse"
)

// What the commands that read snapshots or backups share.

const progressInterval = 100 * time.Millisecond

// cluster returns the command's cluster, for work on its blocks.
func (o *operator) cluster() online.Cluster { return online.Cluster{Admin: o.client, Target: o.target} }

// offline completes a command that needs no cluster.
func offline(c *cobra.Command, operands int, run action) *cobra.Command {
	c.Args = exactArgs(operands)
	c.RunE = func(c *cobra.Command, args []string) error { return newOperator(c).run(c.Context(), args, run) }
	return c
}

// notice writes a line to standard error. The commands that it suggests get -c.
func (o *operator) notice(text string) {
	o.progress.end()
	_, _ = fmt.Fprintln(o.progress.out, escape.Text(o.plain.Complete(text)))
}

func (o *operator) observer() backupset.Observer {
	return backupset.Observer{Notice: o.notice, Begin: o.reporter}
}

// reporter shows progress as "verb: so many bytes".
func (o *operator) reporter(verb string) flow.Reporter {
	start := time.Now()
	last := start
	return flow.Reporter{Notice: o.notice, Progress: func(done, total uint64) {
		if time.Since(last) < progressInterval {
			return
		}
		last = time.Now()
		amount := parse.SizeText(done)
		if total >= done && total > 0 {
			amount += fmt.Sprintf(" of %s (%.0f%%)", parse.SizeText(total), 100*float64(done)/float64(total))
		}
		o.progress.show("%s: %s, %s/s", verb, amount, parse.SizeText(uint64(float64(done)/last.Sub(start).Seconds())))
	}}
}

// addIdentityFlag defines --identity, and returns a function that makes the decoder once flags are parsed.
func addIdentityFlag(c *cobra.Command) func() (*archive.Decoder, error) {
	paths := c.Flags().StringArrayP("identity", "i", nil, "the `FILE` with the private key of an encrypted backup")
	return func() (*archive.Decoder, error) {
		identities, err := archive.ReadIdentities(*paths)
		if err != nil {
			return nil, err
		}
		return archive.NewDecoder(identities)
	}
}

func addAtFlag(c *cobra.Command) *string {
	return c.Flags().String("at", "", "the backup to use, by its number or its snapshot's name (default: the newest)")
}

func exclusiveFlags(c *cobra.Command, a, b string) error {
	if c.Flags().Changed(a) && c.Flags().Changed(b) {
		return usage(c, fmt.Errorf("--%s and --%s exclude each other", a, b))
	}
	return nil
}

// openStdin returns the command's input, unless that is a terminal.
func openStdin(c *cobra.Command) (io.Reader, error) {
	if f, ok := c.InOrStdin().(*os.File); ok && escape.IsTerminal(f) {
		return nil, usage(c, stderrors.New("standard input is a terminal; redirect it from a file or a pipe"))
	}
	return interruptibleInput(c.Context(), c.InOrStdin()), nil
}

// interruptibleInput returns a reader of in whose reads end with ctx, even if in blocks.
func interruptibleInput(ctx context.Context, in io.Reader) io.Reader {
	r, w := io.Pipe()
	go func() {
		_, err := io.Copy(w, in)
		_ = w.CloseWithError(err) // never fails
	}()
	context.AfterFunc(ctx, func() { _ = w.CloseWithError(errors.New(errors.KindInterrupted, "interrupted")) })
	return r
}

// interruptibleOutput is a writer whose writes end with ctx, even if out blocks.
type interruptibleOutput struct {
	ctx context.Context
	out io.Writer
}

func (w interruptibleOutput) Write(b []byte) (int, error) {
	err := untilStopped(w.ctx, func() error {
		_, err := w.out.Write(b)
		return err
	})
	if err != nil {
		return 0, err
	}
	return len(b), nil
}

func (w interruptibleOutput) Sync() error {
	file, ok := w.out.(*os.File)
	if !ok {
		return nil
	}
	if err := file.Sync(); !stderrors.Is(err, syscall.EINVAL) { // a pipe cannot be synced
		return err
	}
	return nil
}
