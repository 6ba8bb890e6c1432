package raftlog

import (
	"cmp"
	"encoding/json"
	stderrors "errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"dfs/blockstore/cutplan"
	"dfs/blockstore/internal/boltfile"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile"
	"dfs/wal/seglog"
)

// markDamage marks an error of the stores as one that a cut ends, unless it says nothing about their contents.
func markDamage(err error) error {
	if errors.Is(err, errors.KindCorrupt) || errors.Is(err, errors.KindForeign) {
		return cutplan.Damage{Cause: err}
	}
	return err
}

// Fragment holds entries that were all in one log at the same time. It may have holes.
type Fragment struct {
	Indexes []uint64 // ascending
	// Get reads a listed entry. KindCorrupt: it is damaged.
	Get func(index uint64, out *raft.Log) error
}

// Readable is what can be read of stores that may be too damaged to open.
type Readable struct {
	Fragments []Fragment
	Manifests []raft.SnapshotMeta // oldest first

	bolt *raftboltdb.BoltStore // nil with a seglog
}

// OpenReadable reads the stores of a data directory around their damage. It writes nothing.
func OpenReadable(dataDir string) (*Readable, error) {
	dir := filepath.Join(dataDir, "raft")
	r := &Readable{Manifests: readableManifests(dir)}
	var err error
	if KindIn(dataDir) == KindBolt {
		err = r.addBolt(filepath.Join(dir, BoltFile))
	} else {
		err = r.addSeglog(filepath.Join(dir, "log"))
	}
	isGone := stderrors.Is(err, fs.ErrNotExist) || stderrors.Is(err, syscall.ENOTDIR)
	if err != nil && !isGone && !errors.Is(err, errors.KindCorrupt) {
		r.Close()
		return nil, errors.New(errors.KindOf(err), "cannot read the log in %s: %w", dir, err)
	}
	return r, nil
}

// CheckEnd fails if the log of a data directory may have had entries after all those that OpenReadable finds.
func CheckEnd(dataDir string) error {
	if KindIn(dataDir) == KindBolt {
		return nil
	}
	return seglog.CheckEnd(filepath.Join(dataDir, "raft", "log"))
}

// Close ends the use of the fragments.
func (r *Readable) Close() {
	if r.bolt != nil {
		_ = r.bolt.Close() // it was only read
	}
}

func (r *Readable) addSeglog(dir string) error {
	fragments, err := seglog.Fragments(dir)
	for _, f := range fragments {
		r.Fragments = append(r.Fragments, Fragment{f.Indexes(), func(index uint64, out *raft.Log) error {
			data, err := f.Get(index)
			if err != nil {
				return err
			}
			return DecodeEntry(index, data, out)
		}})
	}
	return err
}

func (r *Readable) addBolt(file string) (err error) {
	if r.bolt, err = openBoltReadOnly(file); err != nil {
		return err
	}
	first, firstErr := r.bolt.FirstIndex()
	last, lastErr := r.bolt.LastIndex()
	f := Fragment{Get: func(index uint64, out *raft.Log) error {
		if err := r.bolt.GetLog(index, out); err != nil {
			return errors.New(errors.KindCorrupt, "entry %d in %s cannot be read: %w", index, file, err)
		}
		return nil
	}}
	// The keys have no checksum, so a damaged one must not decide how long the list is.
	const entriesMax = 1 << 24
	for index := max(first, 1); index <= last && len(f.Indexes) < entriesMax; index++ {
		f.Indexes = append(f.Indexes, index)
	}
	r.Fragments = []Fragment{f}
	return cmp.Or(firstErr, lastErr)
}

func openBoltReadOnly(file string) (*raftboltdb.BoltStore, error) {
	if err := boltfile.Check(file); err != nil {
		return nil, err
	}
	return raftboltdb.New(raftboltdb.Options{Path: file, BoltOptions: &bbolt.Options{ReadOnly: true, Timeout: time.Second}})
}

// ReadableTerm returns the stored term of a stopped node, or 0 if it is lost.
func ReadableTerm(dataDir string) (term uint64) {
	db, err := openBoltReadOnly(filepath.Join(dataDir, "raft", StableFile))
	if err != nil {
		return 0
	}
	defer func() {
		_ = recover()  // bbolt panics on a damaged page
		_ = db.Close() // it was only read
	}()
	term, _ = db.GetUint64([]byte(keyCurrentTerm))
	return term
}

// readableManifests does without raft.FileSnapshotStore, which writes when it is opened.
func readableManifests(dir string) (list []raft.SnapshotMeta) {
	paths, _ := fs.Glob(os.DirFS(dir), "snapshots/*/meta.json") // the pattern is valid
	for _, path := range paths {
		var meta raft.SnapshotMeta
		text, err := hostfile.ReadSmall(filepath.Join(dir, path))
		if err == nil && !strings.Contains(path, ".tmp/") && json.Unmarshal(text, &meta) == nil {
			list = append(list, meta)
		}
	}
	slices.SortFunc(list, func(a, b raft.SnapshotMeta) int { return cmp.Compare(a.Index, b.Index) })
	return list
}
