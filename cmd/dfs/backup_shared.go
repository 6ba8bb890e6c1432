package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/internal/client/config"
	"dfs/internal/net/cluster"
	"dfs/internal/net/transport"
	"dfs/internal/node"
	"dfs/internal/node/maintenance"
	"dfs/internal/ops/backup"
	"dfs/internal/ops/backup/archive"
)

// What the commands that read snapshots or backups share.

// standardStream is the operand that stands for standard input or output.
const standardStream = "-"

const (
	dialWait         = 30 * time.Second
	progressInterval = 100 * time.Millisecond
)

// dialCluster returns connections for reading and writing blocks, once a leader replies.
func (o *operator) dialCluster(ctx context.Context) (*cluster.Cluster, error) {
	cl, err := cluster.Dial(o.target.Addrs, cluster.Options{Dialer: o.target.Dial})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, dialWait)
	defer cancel()
	if _, _, err := cl.Leader(ctx); err != nil {
		cl.Close()
		return nil, err
	}
	return cl, nil
}

// snapshotSource is a cluster whose snapshots a command reads.
type snapshotSource struct {
	backup.Cluster
	connections *cluster.Cluster
	disconnect  func()
}

func (o *operator) openSnapshots(ctx context.Context) (*snapshotSource, error) {
	cl, err := o.dialCluster(ctx)
	if err != nil {
		return nil, err
	}
	s := &snapshotSource{connections: cl, Cluster: backup.Cluster{ID: cl.ID(), RemoveSnapshot: o.client.RemoveSnapshot}}
	s.Runs = maintenance.BackupRuns{Cluster: cl}
	s.CreateSnapshot = func(ctx context.Context, name string) error {
		_, err := o.client.CreateSnapshot(ctx, name)
		return err
	}
	if s.disconnect, err = s.Connect(ctx, cl); err != nil {
		cl.Close()
		return nil, err
	}
	return s, nil
}

func (s *snapshotSource) close() {
	s.disconnect()
	s.connections.Close()
}

// ownTarget lets a node reach its cluster as a command would.
func ownTarget(opt node.Options) *config.Target {
	return &config.Target{Addrs: []string{cmp.Or(opt.Advertise, opt.Listen)}, Dial: transport.Dialer(opt.Credentials)}
}

// connector is openSnapshots for a process that reads snapshots now and then.
func connector(to *config.Target) backup.Connector {
	return func(ctx context.Context) (backup.Cluster, func(), error) {
		client, err := admin.Dial(ctx, to.Addrs, admin.Options{Dial: to.Dial})
		if err != nil {
			return backup.Cluster{}, nil, err
		}
		source, err := (&operator{client: client, target: to}).openSnapshots(ctx)
		if err != nil {
			client.Close()
			return backup.Cluster{}, nil, err
		}
		return source.Cluster, func() { source.close(); client.Close() }, nil
	}
}

// namedOrTemporary returns name, or the name of a temporary snapshot if name is empty.
func (o *operator) namedOrTemporary(ctx context.Context, name, purpose string) (_ string, release func(), _ error) {
	if name != "" {
		return name, func() {}, nil
	}
	taken, release, err := o.client.TemporarySnapshot(ctx, purpose)
	return taken.Name, release, err
}

// offline completes a command that needs no cluster.
func offline(c *cobra.Command, operands int, run action) *cobra.Command {
	c.Args = exactArgs(operands)
	c.RunE = func(c *cobra.Command, args []string) error { return newOperator(c).run(c.Context(), args, run) }
	return c
}

// notice writes a line to standard error.
func (o *operator) notice(text string) {
	o.progress.end()
	_, _ = fmt.Fprintln(o.progress.out, escape.Text(text))
}

// reporter shows progress as "verb: so many bytes".
func (o *operator) reporter(verb string) backup.Reporter {
	start := time.Now()
	last := start
	return backup.Reporter{Notice: o.notice, Progress: func(done, total uint64) {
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
