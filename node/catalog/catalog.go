// Package catalog gives types to the entries that a node's services keep in the block store's catalog. A value is
// stored in the frame of package jsonfile.
//
// # Unreadable entries
//
// An entry is unreadable if it is damaged, or if a newer dfs wrote it. Every service treats such an entry alike:
//
//  1. The entry has an Err, which names its key and the remedy. The service reports that error.
//  2. The entry is not taken for an absent one. No work builds on it and writes it back, so an upgrade finds it intact.
//  3. It hides no other entry, and fails no listing.
//  4. The command that its Kind names as the remedy replaces or removes it, without reading it.
//
// The record of a backup's last run is an exception to rule 2. Its remedy is the next backup, which therefore runs as
// if there were no record.
package catalog

import (
	"cmp"
	"context"
	"strings"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/jsonfile"
)

// Viewer is the part of blockstore.Proposer that reads entries. It shows this node's replica, which may lag.
type Viewer interface {
	View(f func(s *blockstore.State, applied uint64))
}

// Proposer is the part of blockstore.Proposer that changes entries.
type Proposer interface {
	Propose(ctx context.Context, cmd blockstore.Command) (blockstore.Result, error)
}

// Kind describes the entries that hold a T. An entry's key is Prefix and its id. A kind with one entry uses the id "".
type Kind[T any] struct {
	Prefix   string
	Magic    string
	Format   int           // the version that is written, and the highest that is read
	Validate func(T) error // may be nil
	Remedy   string        // what an operator does about an unreadable entry
}

// Entry is a decoded entry.
type Entry[T any] struct {
	ID      string
	Version uint64 // the log index of its last change; 0 if it is absent
	Stored  []byte
	Value   T     // zero if the entry is absent or unreadable
	Err     error // why it is unreadable
}

// Get returns one entry, which may be absent.
func (k Kind[T]) Get(replica Viewer, id string) Entry[T] {
	var stored blockstore.CatalogEntry
	var found bool
	replica.View(func(s *blockstore.State, _ uint64) { stored, found = s.CatalogGet(k.Prefix + id) })
	if !found {
		return Entry[T]{ID: id}
	}
	return k.entry(stored)
}

// List returns all entries, sorted by id.
func (k Kind[T]) List(replica Viewer) []Entry[T] {
	var stored []blockstore.CatalogEntry
	replica.View(func(s *blockstore.State, _ uint64) { stored = s.CatalogList(k.Prefix) })
	entries := make([]Entry[T], len(stored))
	for i := range stored {
		entries[i] = k.entry(stored[i])
	}
	return entries
}

func (k Kind[T]) entry(stored blockstore.CatalogEntry) Entry[T] {
	value, err := k.Decode(stored.Value)
	if err != nil {
		err = errors.New(errors.KindOf(err), "catalog entry %s: %w; %s", stored.Key, err, k.Remedy)
	}
	id := strings.TrimPrefix(stored.Key, k.Prefix)
	return Entry[T]{ID: id, Version: stored.Version, Stored: stored.Value, Value: value, Err: err}
}

// Encode returns a value as it is stored.
func (k Kind[T]) Encode(value T) ([]byte, error) { return jsonfile.Encode(k.Magic, k.Format, value) }

// Decode is the inverse of Encode. With an error, it returns the zero value.
func (k Kind[T]) Decode(stored []byte) (T, error) {
	var value, zero T
	err := jsonfile.Decode(stored, k.Magic, k.Format, &value)
	if err == nil && k.Validate != nil {
		err = k.Validate(value)
	}
	if err != nil {
		return zero, err
	}
	return value, nil
}

// Put stores a value if the entry has ifVersion, which may be blockstore.AnyVersion. The other operations are part of
// the same Commit.
func (k Kind[T]) Put(ctx context.Context, replica Proposer, id string, value T, ifVersion uint64,
	others ...blockstore.CatalogOp) error {
	encoded, err := k.Encode(value)
	if err != nil {
		return err
	}
	return Commit(ctx, replica, append(others, k.PutOp(id, encoded, ifVersion))...)
}

// PutOp stores a value that is already encoded.
func (k Kind[T]) PutOp(id string, encoded []byte, ifVersion uint64) blockstore.CatalogOp {
	return blockstore.CatalogOp{Action: blockstore.CatalogPut, Key: k.Prefix + id, Value: encoded, IfVersion: ifVersion}
}

// CheckOp makes its Commit fail unless the entry has the given version.
func (k Kind[T]) CheckOp(id string, version uint64) blockstore.CatalogOp {
	return blockstore.CatalogOp{Action: blockstore.CatalogCheck, Key: k.Prefix + id, IfVersion: version}
}

// DeleteOp removes an entry, if there is one.
func (k Kind[T]) DeleteOp(id string) blockstore.CatalogOp {
	return blockstore.CatalogOp{Action: blockstore.CatalogDelete, Key: k.Prefix + id, IfVersion: blockstore.AnyVersion}
}

// DiscardOps returns the operation that removes an entry if it is unreadable, and else none. It is for a remedy.
func (k Kind[T]) DiscardOps(replica Viewer, id string) []blockstore.CatalogOp {
	if k.Get(replica, id).Err == nil {
		return nil
	}
	return []blockstore.CatalogOp{k.DeleteOp(id)}
}

// Commit applies all operations or none. Its errors are those of Propose and of blockstore.CatalogCommand.
func Commit(ctx context.Context, replica Proposer, ops ...blockstore.CatalogOp) error {
	result, err := replica.Propose(ctx, blockstore.CatalogCommand(ops...))
	return cmp.Or(err, result.Err)
}
