// Package pace makes background work give way to programs.
//
// The work rests four times as long as it has worked. A step takes longer on a busy disk or processor, so the work then
// slows down further.
package pace

import (
	"context"
	"time"

	"dfs/internal/base/retry"
)

const (
	restFactor = 4
	// stepMin joins short steps, because a timer cannot keep a rest of microseconds.
	stepMin = 10 * time.Millisecond
	// restMax bounds the rest after a step that was held up, as by a member that did not reply.
	restMax = time.Minute
)

// Pacer paces one goroutine.
type Pacer struct{ resumed time.Time }

// Start returns the Pacer of work that begins now.
func Start() *Pacer { return &Pacer{resumed: time.Now()} }

// Rest is called between two steps. It returns early if ctx ends.
func (p *Pacer) Rest(ctx context.Context) {
	if worked := time.Since(p.resumed); worked >= stepMin {
		_ = retry.Sleep(ctx, min(restFactor*worked, restMax)) // the next step sees the end of ctx
		p.resumed = time.Now()
	}
}
