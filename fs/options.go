package fs

import (
	"cmp"
	"context"
	"log/slog"
	"os"
	"time"

	"dfs/blockstore"
	"dfs/fs/internal/prefetch"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
	"dfs/internal/vocab/away"
	"dfs/internal/vocab/quota"
	"dfs/internal/vocab/selfcheck"
	"dfs/pool"
)

const blockSize = layout.BlockSize

// Options are a Server's settings. The zero value of a field means its default.
type Options struct {
	// ForRepair makes Attach accept a damaged or missing superblock, which Repair can then rewrite.
	ForRepair bool
	// CacheBytes bounds the block cache, in bytes (default 256 MiB); at least one block.
	// Dirty blocks may exceed it for a moment (their bytes are bounded by the log's own limit).
	CacheBytes int64
	// CacheBlocks, if not 0, is the bound in blocks instead.
	CacheBlocks int
	// CacheInodes bounds the decoded inodes kept beside it (default 16384), open files not counted.
	CacheInodes int
	// ReadAheadBytes is the greatest read-ahead of one sequential reader (default 4 MiB; negative: none).
	// A far Link may raise the default to 16 MiB.
	ReadAheadBytes int
	// QuorumWait bounds every wait for the cluster in one call; then EIO (default 60 s; negative: for ever).
	QuorumWait time.Duration
	// InodeBatch is how many inode numbers are taken at a time (default 4096).
	InodeBatch uint64
	// ReserveBatch is how many blocks are reserved at a time (default 16384, 64 MiB).
	ReserveBatch uint64
	// RootUID, RootGID, RootMode are those of the root directory if this server makes it (default mode 0755).
	RootUID, RootGID, RootMode uint32
	// OrphanInterval is how often left orphans and retired writers are looked at (default 30 s; negative: never).
	OrphanInterval time.Duration
	// NoAtime leaves access times alone (the mount options noatime and ro).
	NoAtime bool
	// Invalidator drops kernel caches; nil: there is no kernel.
	Invalidator Invalidator
	// PageBytes is the size of that kernel's pages, a power of two from 4096 on (default: that of this machine).
	PageBytes int
	// SessionEnded, if not nil, is called (on a goroutine of its own) when the session was ended for good:
	// open a new one and call Server.Attach.
	SessionEnded func(cause error)
	// Pool returns a session's client of the pool. Without it, pooled data cannot be read.
	Pool func(blockstore.Session) pool.Client
	// Quotas returns a session's client of the quotas. Without it, changes are charged to quotas but never refused.
	Quotas func(blockstore.Session) quota.Leader
	// Link is the link to the nodes (default: one that is near and fast).
	Link progress.Link
	// Failed, if not nil, learns of a failed check.
	Failed selfcheck.Reporter
	// Rescue, if not nil, makes the server save the files whose changes end with a session.
	Rescue *away.RescueOptions
	// Kept, if not nil, makes a Collector leave the files on these lists that a process may have open.
	Kept away.KeptOrphans
	// Skips, if not nil, serves the calls of MovePieces whose context is away.Optional.
	Skips Skips
	// Writable, if not nil, may refuse each change: with KindAgain for the moment, or with KindReadOnly.
	Writable func(ctx context.Context) error
	// Now is the clock for time stamps (default time.Now).
	Now func() time.Time
	// Logger; nil discards.
	Logger *slog.Logger
}

// Skips is the set of files that are not moved to the pool, because an absent mount has locked them.
type Skips interface {
	IsSkipped(ino uint64) bool
	Skip(inos ...uint64)
}

// Validate fills in the defaults and refuses what makes no sense (KindInvalid).
func (o *Options) Validate() error {
	if o.CacheBytes < 0 || o.CacheBlocks < 0 || o.CacheInodes < 0 {
		return errors.New(errors.KindInvalid, "fs: a cache limit is negative")
	}
	o.CacheBytes = cmp.Or(o.CacheBytes, 256<<20)
	o.CacheBlocks = cmp.Or(o.CacheBlocks, int(max(1, o.CacheBytes/blockSize)))
	o.CacheInodes = cmp.Or(o.CacheInodes, 16384)
	o.ReadAheadBytes = cmp.Or(o.ReadAheadBytes, prefetch.ReadAheadDefault)
	o.QuorumWait = cmp.Or(o.QuorumWait, 60*time.Second)
	o.InodeBatch = cmp.Or(o.InodeBatch, 4096)
	if o.InodeBatch > 1<<20 {
		return errors.New(errors.KindInvalid, "fs: InodeBatch %d is above %d", o.InodeBatch, 1<<20)
	}
	o.ReserveBatch = cmp.Or(o.ReserveBatch, 16384)
	o.RootMode = cmp.Or(o.RootMode, 0o755)
	if o.RootMode&^0o7777 != 0 {
		return errors.New(errors.KindInvalid, "fs: RootMode %#o has more than permission bits", o.RootMode)
	}
	o.OrphanInterval = cmp.Or(o.OrphanInterval, 30*time.Second)
	o.PageBytes = cmp.Or(o.PageBytes, os.Getpagesize())
	if o.PageBytes < blockSize || o.PageBytes&(o.PageBytes-1) != 0 {
		return errors.New(errors.KindInvalid, "fs: PageBytes %d is not a power of two from %d on", o.PageBytes, blockSize)
	}
	o.Link = cmp.Or[progress.Link](o.Link, progress.FixedLink{})
	if o.Now == nil {
		o.Now = time.Now
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	return nil
}
