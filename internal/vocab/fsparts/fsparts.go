// Package fsparts has what dfs's own packages give to an fs.Server, and get from it, beyond the released API.
package fsparts

import (
	"context"
	"time"

	"dfs/internal/base/progress"
	"dfs/internal/fsimage/zeroed"
	"dfs/internal/vocab/away"
	"dfs/internal/vocab/restoring"
	"dfs/internal/vocab/selfcheck"
)

// Equipment completes fs.Options. Each field may be nil.
type Equipment struct {
	Link   progress.Link       // to the nodes
	Failed selfcheck.Reporter  // learns of a failed check
	Rescue *away.RescueOptions // makes the server save the files whose changes end with a session
	Kept   away.KeptOrphans    // a Collector leaves the files on these lists that a process may have open
	Skips  Skips               // for the calls of MovePieces whose context is away.Optional

	// Writable may refuse each change: with KindAgain for the moment, or with KindReadOnly.
	Writable func(ctx context.Context) error
}

// Skips is the set of files that are not moved to the pool, because an absent mount has locked them.
type Skips interface {
	IsSkipped(ino uint64) bool
	Skip(inos ...uint64)
}

// Recovery has the operations that bring lost contents back.
type Recovery interface {
	// Refill overwrites blocks of a file without reading them, and returns the file's ctime. If that is no longer r.Ctime,
	// it writes nothing and gives KindAgain.
	Refill(ctx context.Context, r zeroed.Refill) (ctime time.Time, err error)
	// SaveZeroed durably replaces the list of zeroed files, or removes it if it is empty. A failure or a crash leaves the
	// old list or the new one. The caller must keep other repairs out.
	SaveZeroed(ctx context.Context, list zeroed.List) error
	// Restorer returns the operations that restore files from a snapshot. The server must have no kernel.
	Restorer() restoring.Files
}
