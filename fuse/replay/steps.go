package replay

import (
	"context"
	"errors"

	"dfs/internal/vocab/feed"
)

// caution says how much an attempt gives up to succeed. The levels above evicting evict too.
type caution uint8

const (
	plain        caution = iota
	evicting             // first removes the kernel's entry for the name, and enters moved directories by their new paths
	phantomsOnly         // shows no real node under a name that it does not have
	attribOnly           // raises IN_ATTRIB for the names, in place of the change's own event
)

// step is a number of attempts with the same caution. The next step follows if all of them have failed.
type step struct {
	care  caution
	tries int
}

// exactSteps raise the event that the change has on a local disk.
var exactSteps = []step{
	// This is the cheapest, and usually enough unless a program here has used one of the names since the change.
	{care: plain, tries: 1},
	// The kernel sends no LOOKUP for a name that it has cached, so the Stage cannot show anything there. The second try is
	// for a program that caches the name again between the eviction and the call.
	{care: evicting, tries: 2},
	// The kernel may refuse a real node, such as a directory whose entry it cannot move. A phantom still raises the event
	// for the parent's watch, but a watch on the node itself gets none.
	{care: phantomsOnly, tries: 1},
}

// weakSteps follow if the exact ones have failed.
var weakSteps = []step{
	// IN_ATTRIB hides no name that is in use. A try fails if a busy writer gives the name to another node meanwhile. No
	// step follows, so this one has the most tries.
	{care: attribOnly, tries: 4},
}

func (r *Replayer) raiseExact(ctx context.Context, n feed.Queued) error {
	return r.try(ctx, n, exactSteps)
}

// try returns the error of its last attempt. errInUse ends the steps: the attempt has already waited for the name, and no
// exact step may hide it.
func (r *Replayer) try(ctx context.Context, n feed.Queued, steps []step) (err error) {
	defer r.kernel.Uncache(n.At, n.To)()
	for _, s := range steps {
		for range s.tries {
			a := attempt{Replayer: r, n: n, care: s.care}
			err = a.run(ctx)
			if err == nil || errors.Is(err, errInUse) || ctx.Err() != nil {
				return err
			}
			r.log.Debug("a replay has failed", "kind", n.Kind, "name", n.At.Name, "caution", s.care, "error", err)
			r.leave(ctx)
		}
	}
	return err
}
