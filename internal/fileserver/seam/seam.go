// Package seam has the complete interfaces between the parts of a file server. The released interfaces are smaller, and
// each layer's compat.go has fallbacks for the rest. dfs's own types implement these, so they never get a fallback.
package seam

import (
	"context"

	"dfs/blockstore"
	"dfs/fs"
	"dfs/internal/vocab/feed"
	"dfs/internal/vocab/lockstate"
	"dfs/lockserver"
	"dfs/wal"
)

// Holder is all that a clerk calls.
type Holder interface {
	lockserver.Holder
	lockserver.RevokePreparer
	lockserver.OrphanReporter
	lockserver.Syncer
	ReturnReservation(ctx context.Context) error
	EndGrants() error
	DrainCloses(ctx context.Context, id lockserver.LockID)
}

// Clerk is all that a file server needs of the lock service.
type Clerk interface {
	lockserver.Clerk
	lockserver.ReadingClerk
	lockserver.FileLockKnower
	ForFileServer() lockstate.Clerk // nil if the clerk needs none of these calls
	Prefetch(ctx context.Context, mode lockserver.Mode, ids []lockserver.LockID)
}

// Store is all that a file server needs of the block store.
type Store interface {
	blockstore.Store
}

// Backend returns a backend whose parts are complete. dfs builds no other, so a wrapper that drops a method of its
// clerk or store does not compile.
func Backend(s Store, c Clerk, log wal.Log) fs.Backend {
	return fs.Backend{Store: s, Clerk: c, Log: log}
}

// Kernel is all that a file server needs of the kernel that caches its replies.
type Kernel interface {
	fs.Invalidator
	fs.Knower
	fs.DirectMapper
	RaiseSizeNoWait(ino fs.Ino, size uint64)
	DrainReleases(ctx context.Context, ino fs.Ino)
}

// FileSystem is all that package fuse calls.
type FileSystem interface {
	fs.FileSystem
	fs.KernelIO
	fs.NameHolder
	fs.KernelVoider
	fs.ShrinkWatcher
	Given(ctx context.Context, ino fs.Ino) error
	SetEnding(h fs.Handle, ending feed.Ending)
	SyncMount(ctx context.Context) error
	StatFSAt(ctx context.Context, c *fs.Caller, ino fs.Ino) (fs.StatFS, error)
}

// Task is all that a mount asks about the caller of a request.
type Task interface {
	fs.Task
	// Creates reports whether the task waits in a call that would make a directory entry with this name.
	Creates(name string) bool
	// ReadsAll reports whether the task certainly has a capability to read what is uid's and gid's.
	ReadsAll(uid, gid uint32) bool
}
