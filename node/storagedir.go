package node

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"dfs/blockstore/raftstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/hostfile/lockfile"
	"dfs/internal/base/parse"
)

// membersFile marks the data directory of a storage node. It caches the members' addresses, one to a line.
const membersFile = "members"

// storageDir is the locked data directory of a storage node.
type storageDir struct {
	path   string
	lock   *os.File
	seeds  []string // where the cluster may be
	stored []string
}

// IsStorageDir reports whether a storage node has run on the data directory.
func IsStorageDir(data string) bool {
	return hostfile.Exists(filepath.Join(data, membersFile)) && !hostfile.Exists(filepath.Join(data, "blocks"))
}

func openStorageDir(opt *Options) (_ *storageDir, err error) {
	d := &storageDir{path: opt.Data}
	text, _ := os.ReadFile(filepath.Join(d.path, membersFile)) // a missing or damaged cache counts as empty
	d.stored, _ = parse.Addresses(string(text))
	d.seeds = slices.Compact(slices.Sorted(slices.Values(slices.Concat(opt.Join, d.stored))))
	names := raftstore.Options{ID: opt.ID, Advertise: opt.Advertise}
	switch err := names.CheckNames(); {
	case err != nil:
		return nil, err
	case hostfile.Exists(filepath.Join(d.path, "blocks")):
		return nil, errors.New(errors.KindInvalid,
			"%s is the data directory of a member: leave out --storage, or give another with --data", d.path)
	case len(d.seeds) == 0:
		return nil, errors.New(errors.KindInvalid, "a storage node needs a cluster: name its members with --join")
	}
	if err := os.MkdirAll(d.path, 0o700); err != nil {
		return nil, errors.New(errors.KindOf(err), "the data directory: %w", err)
	}
	if _, err := raftstore.Incarnation(d.path, opt.ID); err != nil {
		return nil, err
	}
	if !IsStorageDir(d.path) {
		if err := durable.WriteFile(d.path, membersFile, nil); err != nil {
			return nil, err
		}
	}
	if d.lock, err = lockfile.Lock(filepath.Join(d.path, "node.lock"), 0o600); errors.Is(err, errors.KindBusy) {
		return nil, errors.New(errors.KindBusy, "the data directory %s is in use by another process: stop that one", d.path)
	}
	return d, err
}

func (d *storageDir) remember(addrs []string) error {
	if slices.Equal(addrs, d.stored) {
		return nil
	}
	err := durable.WriteFile(d.path, membersFile, []byte(strings.Join(addrs, "\n")+"\n"))
	if err == nil {
		d.stored = addrs
	}
	return err
}
