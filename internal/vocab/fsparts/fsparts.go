// Package fsparts has the interface through which a recovery uses an fs.Server.
package fsparts

import (
	"context"
	"time"

	"dfs/internal/fsimage/zeroed"
	"dfs/internal/vocab/restoring"
)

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
