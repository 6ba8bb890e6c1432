package issuer

import (
	"bytes"
	"context"
	"maps"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"

	"dfs/blockstore"
	"dfs/internal/auth/roster"
	"dfs/internal/base/errors"
	"dfs/internal/net/rpcerr"
	"dfs/node/catalog"
)

// Bounds of one catalog command, with room for the head.
const (
	batchOpsMax   = blockstore.CatalogOpsMax - 1
	batchBytesMax = blockstore.CatalogChangeBytesMax / 2
)

// store keeps this node's roster in step with the catalog, and changes the catalog while the node leads.
//
// Every change rewrites the head on the condition that the head has not changed. So changes are serial, even among
// leaders that do not know of each other.
type store struct {
	node    string
	replica Replica
	dir     string

	known   atomic.Pointer[roster.Roster] // the newest that this node has seen
	writing chan struct{}                 // holds a value during a change

	mu    sync.Mutex
	table *table // the last one read
	saved uint64 // Sequence of the roster in dir
}

// table is the roster's part of the catalog.
type table struct {
	version uint64 // of the head; 0 if there is none
	rows    map[string][]byte
	roster  *roster.Roster
}

func openStore(node string, replica Replica, dir string) (*store, error) {
	r, err := roster.Load(dir)
	if err != nil {
		return nil, err
	}
	s := &store{node: node, replica: replica, dir: dir, writing: make(chan struct{}, 1), saved: r.Sequence}
	s.known.Store(r)
	return s, nil
}

// read returns the local replica's table, and adopts its roster if that is newer than the known one.
func (s *store) read() (*table, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.table
	s.replica.View(func(state *blockstore.State, _ uint64) {
		head, _ := state.CatalogGet(roster.HeadKey)
		if t != nil && t.version == head.Version && t.version != 0 {
			return
		}
		t = &table{version: head.Version, rows: make(map[string][]byte)}
		for _, e := range state.CatalogList(roster.Prefix) {
			t.rows[e.Key] = e.Value
		}
	})
	if t == s.table {
		return t, nil
	}
	var err error
	if t.roster, err = roster.FromRows(t.rows); err != nil {
		return nil, err
	}
	s.table = t
	if known := s.known.Load(); t.roster.Cluster == known.Cluster && t.roster.Sequence > known.Sequence {
		s.known.Store(t.roster)
	}
	return t, nil
}

// sync brings the known roster and its file up to date with the local replica.
func (s *store) sync() error {
	if _, err := s.read(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if known := s.known.Load(); known.Sequence != s.saved {
		if err := known.Save(s.dir); err != nil {
			return err
		}
		s.saved = known.Sequence
	}
	return nil
}

// change commits what edit does to a copy of the current roster, and returns the result. edit may run several times.
// Only the leader does it (KindNotLeader).
func (s *store) change(ctx context.Context, edit func(*roster.Roster) error) (*roster.Roster, error) {
	select {
	case s.writing <- struct{}{}:
		defer func() { <-s.writing }()
	case <-ctx.Done():
		return nil, errors.New(errors.KindUnavailable, "an earlier change of the enrolled keys has not ended: %w", ctx.Err())
	}
	for {
		if r, err := s.tryChange(ctx, edit); !errors.Is(err, errors.KindStale) {
			return r, err
		}
	}
}

func (s *store) tryChange(ctx context.Context, edit func(*roster.Roster) error) (*roster.Roster, error) {
	if l := s.replica.Leadership(); !l.Self {
		return nil, rpcerr.NotLeader(s.node, rpcerr.Leader{Node: string(l.Leader), Address: l.Address})
	}
	known := s.known.Load()
	t, err := s.read()
	if err != nil {
		return nil, err
	}
	// A leader has applied all that was ever committed. If it knows more than the catalog, the cluster is new, has
	// new credentials, or has lost the end of its log in a recovery. The leader's roster then replaces the catalog's.
	base := t.roster
	if base.Cluster != known.Cluster || base.Sequence < known.Sequence {
		base = known
	}
	next := base.Clone()
	if err := edit(next); err != nil {
		return nil, err
	}
	if base == t.roster && reflect.DeepEqual(base, next) {
		return base, nil
	}
	next.Sequence++
	if err := s.write(ctx, t, next); err != nil {
		return nil, err
	}
	_, err = s.read()
	return next, err
}

// write turns t into r. If that takes several commands, the catalog has no head meanwhile, so no node adopts it.
func (s *store) write(ctx context.Context, t *table, r *roster.Roster) (err error) {
	s.replica.View(func(state *blockstore.State, _ uint64) { err = state.Require(blockstore.FeatureCatalog) })
	if err != nil {
		return err
	}
	rows, err := r.Rows()
	if err != nil {
		return err
	}
	head := blockstore.CatalogOp{Action: blockstore.CatalogDelete, Key: roster.HeadKey, IfVersion: t.version}
	var batch []blockstore.CatalogOp
	size := 0
	for _, op := range difference(t.rows, rows) {
		if len(batch) == batchOpsMax || size > batchBytesMax {
			if err := catalog.Commit(ctx, s.replica, append(batch, head)...); err != nil {
				return err
			}
			batch, size, head.IfVersion = nil, 0, 0
		}
		batch, size = append(batch, op), size+len(op.Key)+len(op.Value)
	}
	head.Action, head.Value = blockstore.CatalogPut, rows[roster.HeadKey]
	return catalog.Commit(ctx, s.replica, append(batch, head)...)
}

// difference returns the operations that turn one set of rows into another, without the head. Deletions come first.
func difference(from, to map[string][]byte) (ops []blockstore.CatalogOp) {
	for _, key := range slices.Sorted(maps.Keys(from)) {
		if to[key] == nil {
			ops = append(ops, blockstore.CatalogOp{Action: blockstore.CatalogDelete, Key: key, IfVersion: blockstore.AnyVersion})
		}
	}
	for _, key := range slices.Sorted(maps.Keys(to)) {
		if key != roster.HeadKey && !bytes.Equal(from[key], to[key]) {
			ops = append(ops, blockstore.CatalogOp{
				Action: blockstore.CatalogPut, Key: key, Value: to[key], IfVersion: blockstore.AnyVersion})
		}
	}
	return ops
}
