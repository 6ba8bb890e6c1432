package backupset

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"dfs/backup/archive"
	"dfs/backup/chain"
	"dfs/backup/extract"
	"dfs/backup/online"
	"dfs/backup/restore"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/wal"
)

// Pipe is the path that stands for standard input or output.
const Pipe = "-"

// Chain is a Set of archives. Verify and Restore read a file or a pipe as archives that follow each other.
type Chain struct {
	Path     string // a directory, a file or Pipe
	Observer Observer
	Stdin    func() (io.Reader, error) // is called only to read Pipe
	Stdout   Output
}

var _ Set = Chain{}

// Output receives a backup that goes to Pipe.
type Output interface {
	io.Writer
	// Sync makes the written bytes durable, if the output is a file.
	Sync() error
}

// IsDirectory reports whether path is an existing directory, as opposed to a file or Pipe.
func IsDirectory(path string) bool {
	info, err := os.Stat(path)
	return path != Pipe && err == nil && info.IsDir()
}

// HoldsChain reports whether path is a directory with a backup of a chain, finished or not.
func HoldsChain(path string) bool {
	if !IsDirectory(path) {
		return false
	}
	listing, err := chain.List(path)
	return err == nil && len(listing.Entries)+len(listing.Partial) > 0
}

// Save implements Set for Pipe. A directory takes further backups only after Switch, as a Repository.
func (c Chain) Save(ctx context.Context, from online.Cluster, o SaveOptions) (Saved, error) {
	if c.Path != Pipe {
		return Saved{}, errors.New(errors.KindNotExist, "%s is no repository", escape.Name(c.Path))
	}
	if len(o.LeaveOut) > 0 {
		return Saved{}, errors.New(errors.KindInvalid, "a backup to a pipe holds every folder; "+
			"for --leave-out, back up to a directory or a server")
	}
	source, err := from.OpenSnapshots(ctx)
	if err != nil {
		return Saved{}, err
	}
	defer source.Close()
	start := time.Now()
	options := chain.Options{Recipients: o.Recipients, Reporter: c.Observer.Begin("backing up")}
	name, release, err := from.NamedOrTemporary(ctx, o.Snapshot, "backup")
	if err != nil {
		return Saved{}, err
	}
	defer release()
	options.Snapshot = name
	result, err := chain.ToStream(ctx, source.Cluster, c.Stdout, o.Since, options)
	if err != nil {
		return Saved{}, err
	}
	if err := c.Stdout.Sync(); err != nil {
		return Saved{}, fmt.Errorf("the backup may be incomplete: %w", err)
	}
	return Saved{Result: result, Took: time.Since(start)}, nil
}

// List implements Set.
func (c Chain) List(context.Context) (Listing, error) {
	found, err := chain.List(c.Path)
	if err != nil {
		return Listing{}, err
	}
	var listing Listing
	for _, e := range found.Entries {
		listing.Backups = append(listing.Backups, describeEntry(e))
	}
	listing.Explain = func(context.Context) error {
		c.explain(found)
		return nil
	}
	return listing, nil
}

func describeEntry(e *chain.Entry) Backup {
	b := Backup{Number: e.Number, Path: e.Path, Bytes: e.Size, Header: e.Header, Verdict: e.Verdict}
	if e.Header != (archive.Header{}) {
		b.Taken = e.Header.Snapshot.Time()
	}
	if e.Base != nil {
		b.Base = e.Base.Number
	}
	switch {
	case e.Err != nil:
		b.State, b.Err = Damaged, e.Err
	case e.Damaged:
		b.State = Damaged
		b.Err = errors.New(errors.KindCorrupt, "a verification has found damage in the chain of backup %d", e.Number)
	case e.Incomplete:
		b.State, b.Err = Incomplete, chain.ErrIncomplete(e.Number)
	}
	return b
}

func (c Chain) explain(found *chain.Listing) {
	for _, e := range found.Entries {
		if e.Err != nil {
			c.Observer.Notice(e.Err.Error())
		}
	}
	for _, e := range found.Partial {
		size := parse.SizeText(uint64(e.Size))
		c.Observer.Notice(fmt.Sprintf("backup %d is unfinished, with %s so far", e.Number, size))
	}
}

// Prune implements Set, and removes nothing. That is no error, because a script may back up only after its prune.
func (c Chain) Prune(context.Context, PruneOptions) (Pruned, error) {
	listing, err := chain.List(c.Path)
	if err != nil {
		return Pruned{}, err
	}
	if _, err := listing.Find(""); err != nil {
		return Pruned{}, err
	}
	return Pruned{Kept: len(listing.Entries), Doubt: "dfs does not prune a chain. The next backup into its directory " +
		"creates a repository there, which this command will prune"}, nil
}

// Extract implements Set.
func (c Chain) Extract(ctx context.Context, from Choice, path, dest string) (extract.Result, error) {
	links, err := c.find(from.At)
	if err != nil {
		return extract.Result{}, err
	}
	return chain.Extract(ctx, links, from.Decoder, path, dest, c.Observer.Begin("extracting"))
}

// Restore implements Set. A file or a pipe is restored to its end, whatever from.At says.
func (c Chain) Restore(ctx context.Context, from Choice, into online.Cluster) (Restored, error) {
	if IsDirectory(c.Path) {
		links, err := c.find(from.At)
		if err != nil {
			return Restored{}, err
		}
		source := chain.Decoded(chain.FromEntries(links), from.Decoder)
		return restoreInto(ctx, into, suspectZeros(source, links[len(links)-1]), c.Observer)
	}
	archives, done, err := c.openStream()
	if err != nil {
		return Restored{}, err
	}
	defer done()
	return restoreInto(ctx, into, chain.Decoded(archives, from.Decoder), c.Observer)
}

// suspectZeros takes all zeros of an incomplete backup for lost data, because a chain does not say which ones are.
func suspectZeros(source restore.Source, last *chain.Entry) restore.Source {
	return func(apply func(restore.Backup) error) error {
		return source(func(b restore.Backup) error {
			if last.Incomplete && b.Header == last.Header {
				b.IsLost = func(wal.Span) bool { return true }
			}
			return apply(b)
		})
	}
}

// find returns the files that restore a backup, the full one first. An incomplete backup must be named.
func (c Chain) find(at string) ([]*chain.Entry, error) {
	listing, err := chain.List(c.Path)
	if err != nil {
		return nil, err
	}
	e, err := listing.Find(at)
	if err != nil {
		return nil, err
	}
	if e.Incomplete && at == "" {
		return nil, errors.New(errors.KindCorrupt, "the newest backup is incomplete: some files have zeros in place of "+
			"data that the cluster had lost. To use it anyway, add --at %d", e.Number)
	}
	if e.Incomplete {
		c.Observer.Notice(
			fmt.Sprintf("warning: backup %d is incomplete, so some files have zeros in place of data", e.Number))
	}
	return e.Chain()
}

// openStream opens a file of concatenated backups, or standard input.
func (c Chain) openStream() (_ chain.Source, done func(), _ error) {
	if c.Path == Pipe {
		in, err := c.Stdin()
		if err != nil {
			return nil, nil, err
		}
		return chain.FromStream(in, "standard input"), func() {}, nil
	}
	f, err := os.Open(c.Path)
	if err != nil {
		return nil, nil, err
	}
	done = func() { _ = f.Close() } // only read
	if chain.IsMarked(c.Path) {
		done()
		return nil, nil, errors.New(errors.KindCorrupt, "%s is incomplete: some files have zeros in place of data that "+
			"the cluster had lost. To use it anyway, give its directory", escape.Name(c.Path))
	}
	return chain.FromStream(f, c.Path), done, nil
}
