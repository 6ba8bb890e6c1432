package replay

import (
	"context"
	"slices"
	"time"

	"dfs/internal/base/retry"
	"dfs/internal/vocab/feed"
)

const (
	// The pauses between two looks at the names in use grow from owedPauseMin to owedPauseMax. A look reads /proc.
	owedPauseMin = 100 * time.Millisecond
	owedPauseMax = 3 * time.Second
	// owedMax bounds the owed events. A further change has only its IN_ATTRIB.
	owedMax = 1024
)

// outsidePlace stands for a name that no watch can see.
var outsidePlace = feed.Place{Dir: outside, Name: "file"}

// owedEvents are the changes that have raised only IN_ATTRIB, because a name was in use. Each gets its exact event once its
// names are free, as far as that event is still true. Only Replayer.Run uses it.
type owedEvents struct {
	notices []feed.Queued // oldest first
	pauses  retry.Backoff
	due     time.Time
}

// add queues a change, and reports whether its exact event will follow. A late IN_MODIFY is not raised, because it could
// come after the file's IN_CLOSE_WRITE.
func (o *owedEvents) add(n feed.Queued) bool {
	if !n.Kind.ChangesName() && n.Kind != feed.CloseWrite || len(o.notices) == owedMax {
		return false
	}
	o.notices = slices.DeleteFunc(o.notices, func(old feed.Queued) bool { return old.Notice == n.Notice })
	o.notices = append(o.notices, n)
	o.pauses = retry.Backoff{Min: owedPauseMin, Max: owedPauseMax}
	if soon := time.Now().Add(o.pauses.Next()); len(o.notices) == 1 || soon.Before(o.due) {
		o.due = soon
	}
	return true
}

// follow adjusts the owed events to a later change. The close of a file whose IN_CREATE is owed becomes owed too, because a
// program waits for the close after that event. A write cancels an owed close, which would report an unfinished file as
// complete.
func (o *owedEvents) follow(n feed.Queued) {
	switch {
	case n.Kind == feed.CloseWrite && anyBrings(o.notices, n.At, n.Ino):
		o.add(n)
	case n.Kind == feed.Modify:
		o.notices = slices.DeleteFunc(o.notices, func(old feed.Queued) bool {
			return old.Kind == feed.CloseWrite && old.Ino == n.Ino
		})
	}
}

// anyBrings reports whether one of the notices gives a node a name.
func anyBrings(notices []feed.Queued, at feed.Place, node uint64) bool {
	return slices.ContainsFunc(notices, func(n feed.Queued) bool {
		return n.Ino == node && (n.Kind == feed.Create && n.At == at || n.Kind == feed.Move && n.To == at)
	})
}

func (o *owedEvents) isDue() bool { return len(o.notices) > 0 && !time.Now().Before(o.due) }

// alarm has a value when the events are due. It is nil if none is owed.
func (o *owedEvents) alarm() <-chan time.Time {
	if len(o.notices) == 0 {
		return nil
	}
	return time.After(time.Until(o.due))
}

// raiseOwed calls raise for the owed events whose names are free. The events of one name keep their order. A name that
// stays in use takes no lock from its writer.
func (r *Replayer) raiseOwed(ctx context.Context, raise func(context.Context, feed.Queued) error) {
	var kept []feed.Queued
	isHeldUp := map[feed.Place]bool{}
	mustWait := func(at feed.Place) bool { return isHeldUp[at] || r.Nodes.isInUse(at, r.Nodes.entryAt(at)) }
	for i, n := range r.owed.notices {
		if !r.isWatched(ctx, &n) {
			continue
		}
		places := []feed.Place{n.At}
		if n.Kind == feed.Move {
			places = append(places, n.To)
		}
		if !slices.ContainsFunc(places, mustWait) {
			part, isTrue, err := r.truePart(ctx, n, r.owed.notices[i+1:])
			if err == nil && isTrue {
				err = raise(ctx, part)
			}
			if !wasInUse(err) {
				continue // another failure would recur, and the change has had its warning
			}
		}
		kept = append(kept, n)
		for _, at := range places {
			isHeldUp[at] = true
		}
	}
	r.owed.notices = kept
	r.owed.due = time.Now().Add(r.owed.pauses.Next())
}

// truePart returns what an owed event can still say without contradicting a later one. A node has arrived only if it still
// has the name. It has left only if the name is missing, or if a later owed event brings the name's new node. If just one
// half of a move is true, the other half lies outside.
func (r *Replayer) truePart(ctx context.Context, n feed.Queued, later []feed.Queued) (_ feed.Queued, isTrue bool, _ error) {
	live, err := r.Stage.find(ctx, n.At)
	if err != nil || n.Kind == feed.Create || n.Kind == feed.CloseWrite {
		return n, live == n.Ino, err
	}
	hasLeft := live == 0 || anyBrings(later, n.At, live)
	if n.Kind == feed.Delete {
		return n, hasLeft, nil
	}
	live, err = r.Stage.find(ctx, n.To)
	hasArrived := live == n.Ino
	if !hasLeft {
		n.At = outsidePlace
	}
	if !hasArrived {
		n.To = outsidePlace
		n.Victim = 0
	}
	return n, hasLeft || hasArrived, err
}
