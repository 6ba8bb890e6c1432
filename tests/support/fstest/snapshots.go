package fstest

import (
	"context"
	"slices"
	"sync"

	"dfs/blockstore"
)

// Snapshots keeps snapshots of a Disk as copies. A reader of a removed snapshot keeps working, like a cache would.
type Snapshots struct {
	disk *Disk

	mu      sync.Mutex
	list    []blockstore.Snapshot
	readers []blockstore.Reader // the reader of view v is at v-1
	copies  []*Disk             // likewise
}

// NewSnapshots returns an empty table of d's snapshots.
func NewSnapshots(d *Disk) *Snapshots { return &Snapshots{disk: d} }

// Of returns the same snapshots for a clone of their disk.
func (s *Snapshots) Of(clone *Disk) *Snapshots {
	s.mu.Lock()
	defer s.mu.Unlock()
	return &Snapshots{disk: clone, list: slices.Clone(s.list), readers: slices.Clone(s.readers), copies: slices.Clone(s.copies)}
}

// Create copies what is durable on the disk.
func (s *Snapshots) Create(name string) blockstore.View {
	clone := s.disk.Clone()
	store := clone.Open()
	store.Close() // reads need no goroutine
	s.mu.Lock()
	defer s.mu.Unlock()
	s.readers = append(s.readers, store)
	s.copies = append(s.copies, clone)
	v := blockstore.View(len(s.readers))
	s.list = append(s.list, blockstore.Snapshot{View: v, Name: name})
	return v
}

// Remove removes a snapshot from the list.
func (s *Snapshots) Remove(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = slices.DeleteFunc(s.list, func(snapshot blockstore.Snapshot) bool { return snapshot.Name == name })
}

// Snapshots lists the snapshots, oldest first.
func (s *Snapshots) Snapshots(context.Context) ([]blockstore.Snapshot, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.list), nil
}

// At returns the reader of a view that Create has returned.
func (s *Snapshots) At(v blockstore.View) blockstore.Reader {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.readers[v-1]
}

// Changes compares two views that Create has returned.
func (s *Snapshots) Changes(_ context.Context, from, to blockstore.View,
	after *blockstore.ChunkID,
) ([]blockstore.Change, *blockstore.ChunkID, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	page, next := Changes(s.copies[from-1], s.copies[to-1], after)
	return page, next, nil
}

// Diff is Changes for many pairs of views.
func (s *Snapshots) Diff(ctx context.Context, q blockstore.DiffQuery) (blockstore.DiffPage, error) {
	return Diff(ctx, s, q)
}
