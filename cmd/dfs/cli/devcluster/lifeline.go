package devcluster

import (
	"context"
	"io"
	"os"
	"syscall"
)

// A child of the supervisor has lifelineVariable set, and its end of the lifeline as lifelineFD.
const (
	lifelineVariable = "DFS_LIFELINE_FD"
	lifelineFD       = 3
)

// TakeLifeline returns this process's end of the lifeline, or nil if no supervisor started the process. The process's
// own children do not inherit the lifeline. A mount keeps the file open until it has flushed.
func TakeLifeline() *os.File {
	if os.Getenv(lifelineVariable) == "" {
		return nil
	}
	_ = os.Unsetenv(lifelineVariable) // fails only for an invalid name
	syscall.CloseOnExec(lifelineFD)
	return os.NewFile(lifelineFD, "lifeline")
}

// WithLifeline returns a context for a node. If a supervisor started the node, the context also ends once the
// supervisor and its mount are gone.
func WithLifeline(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	if lifeline := TakeLifeline(); lifeline != nil {
		go func() {
			_, _ = io.Copy(io.Discard, lifeline) // nothing is ever written
			cancel()
		}()
	}
	return ctx, cancel
}
