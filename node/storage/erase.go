package storage

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/net/cluster"
	"dfs/internal/vocab/selfcheck"
	"dfs/node/opinion"
	"dfs/pool/slot"
	"dfs/pool/table"
)

const (
	opinionTimeout = 5 * time.Second
	// silenceMax is how long too few members may reply before the node reports that.
	silenceMax = time.Minute
	// The pauses before an erasure is tried again: after a failure, and after a contradiction.
	eraseRetryPause, disputePause = time.Second, 10 * time.Second
)

// runErasures takes the steps that are due, until ctx ends or the disk fails.
func (k *keeper) runErasures(ctx context.Context) {
	for ctx.Err() == nil && k.disk.Status().Failure == nil {
		if part, e, s := k.nextErasure(); e != nil {
			k.attemptErasure(ctx, part, e, s)
			continue
		}
		select {
		case <-k.wakeErasures:
		case <-ctx.Done():
		}
	}
}

// nextErasure chooses the oldest step, so that a full disk keeps what was freed last. Retries come after the others.
func (k *keeper) nextErasure() (part slot.Part, next *erasure, oldest step) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.storeIsOld {
		return part, nil, oldest
	}
	needsSpace, now := k.needsSpace(), time.Now()
	for id, e := range k.erasures {
		s, isAllowed := k.nextStep(e, needsSpace)
		if !isAllowed || !needsSpace && now.Before(s.due) {
			continue
		}
		if next == nil || cmp.Or(e.retryAt.Compare(next.retryAt), s.due.Compare(oldest.due), id.Compare(part)) < 0 {
			part, next, oldest = id, e, s
		}
	}
	if next == nil {
		k.silence = silence{}
	} else if now.Before(next.retryAt) {
		next = nil
	}
	return part, next, oldest
}

// attemptErasure takes a step if the members agree.
func (k *keeper) attemptErasure(ctx context.Context, part slot.Part, e *erasure, s step) {
	tally, err := k.poll(ctx, part, s)
	k.mu.Lock()
	isCancelled := k.erasures[part] != e || k.storeIsOld || k.standbyMayNeed(s, k.needsSpace())
	k.mu.Unlock()
	if isCancelled || ctx.Err() != nil {
		return
	}
	if err != nil || !tally.Allows() {
		k.postponeErasure(part, e, tally)
		return
	}
	err = k.erase(ctx, part, s)

	k.mu.Lock()
	defer k.mu.Unlock()
	e.problem, e.retryAt = "", time.Time{}
	k.silence = silence{}
	switch {
	case k.erasures[part] != e:
	case err != nil && !errors.Is(err, errors.KindNotExist):
		k.log.Debug("cannot erase", "segment", part, "error", err)
		e.retryAt = time.Now().Add(eraseRetryPause)
	case e.last() == s:
		delete(k.erasures, part)
	default:
		e.steps = slices.Delete(e.steps, 0, slices.Index(e.steps, s)+1)
	}
	delete(k.unlisted, part)
	k.schedule(part, true) // counts what is left
	if s.isWhole() && !k.isErasing() {
		k.drive.service.reporter.notify()
	}
}

// erase is the only place at which a node destroys slots.
func (k *keeper) erase(ctx context.Context, part slot.Part, s step) error {
	if s.isWhole() {
		return k.disk.Discard(ctx, part, s.order)
	}
	return k.disk.Punch(ctx, part, s.free)
}

// poll asks the members about a step. A whole copy goes only if they also agree on all slots that the leader calls free,
// because the copy that replaces it has not pulled those.
func (k *keeper) poll(ctx context.Context, part slot.Part, s step) (opinion.Tally, error) {
	ctx, cancel := context.WithTimeout(ctx, opinionTimeout)
	defer cancel()
	peers := k.drive.service.opt.Cluster
	members, leader := peers.Members()
	if s.isWhole() {
		if leader == "" {
			return opinion.Tally{}, errors.New(errors.KindUnavailable, "no leader is known")
		}
		segment, index, err := peers.Segment(ctx, leader, part.Segment)
		if err != nil {
			return opinion.Tally{}, err
		}
		if segment != nil {
			s.free = s.free.Union(segment.Free)
			s.index = max(s.index, min(index, segment.Changed))
		}
	}
	ask := func(ctx context.Context, m cluster.Member) opinion.Opinion { return k.ask(ctx, m, part, s) }
	return opinion.Poll(ctx, members, ask), nil
}

// ask waits until a member's table is new enough, and compares it with a step.
func (k *keeper) ask(ctx context.Context, m cluster.Member, part slot.Part, s step) opinion.Opinion {
	locations := k.drive.service.locations()
	isUp := func(c table.Copy) bool { return !locations[c.Disk].Down }
	for backoff := (retry.Backoff{Min: 5 * time.Millisecond, Max: 100 * time.Millisecond}); ; {
		segment, index, err := k.drive.service.opt.Cluster.Segment(ctx, m.Address, part.Segment)
		if err != nil {
			return opinion.Silent
		}
		found := s.compare(segment, k.id, part.Shard, isUp)
		// Free is final. But a table that lacks a segment or a copy may just not have heard of it yet.
		isFinal := found == opinion.Agrees && segment != nil && !s.isWhole()
		if isFinal || index >= s.index {
			return found
		}
		if backoff.Wait(ctx) != nil {
			return opinion.Silent
		}
	}
}

// compare judges a step by a member's version of the segment, which is nil if that table lacks it.
func (s step) compare(segment *table.Segment, disk slot.DiskID, shard slot.Shard, isUp func(table.Copy) bool) opinion.Opinion {
	switch {
	case segment == nil:
		return opinion.Agrees
	case s.free.Minus(segment.Free) != "":
		return opinion.Contradicts
	case !s.isWhole():
		return opinion.Agrees
	}
	switch i := segment.Find(disk, shard); {
	case i >= 0 && segment.Copies[i].ID.Compare(s.order) <= 0:
		return opinion.Contradicts
	case i >= 0 || segment.Lacking(isUp) != "":
		return opinion.Overtaken
	}
	return opinion.Agrees
}

// postponeErasure follows a poll that has not allowed a step.
func (k *keeper) postponeErasure(part slot.Part, e *erasure, tally opinion.Tally) {
	service := k.drive.service
	if member, found := tally.Outvoted(); found {
		service.opt.Failed.Report(selfcheck.Failure{Check: selfcheck.Table, Machine: member})
	}
	_, noLeader := service.Contact()
	k.mu.Lock()
	defer k.mu.Unlock()
	names := func(o opinion.Opinion) string { return strings.Join(tally.Members[o], ", ") }
	before := k.problemOf(e)
	e.retryAt = time.Now().Add(eraseRetryPause)
	switch {
	case tally.Count(opinion.Contradicts) > 0:
		e.problem = fmt.Sprintf("the pool's table on %s still uses data that the leader has given up", names(opinion.Contradicts))
		e.retryAt = time.Now().Add(disputePause)
		k.silence = silence{}
	case tally.Count(opinion.Overtaken) > 0:
		k.cancelErasure(part) // the copy is an unlisted copy now, which the leader takes in
	case k.silence.since.IsZero() || noLeader != nil:
		k.silence = silence{since: time.Now()}
	case time.Since(k.silence.since) >= silenceMax:
		k.silence.problem = "too few members confirm the deletion: no current reply from " +
			cmp.Or(names(opinion.Silent), "the leader")
	}
	if problem := k.problemOf(e); problem != before && problem != "" {
		k.log.Warn("a pool disk keeps deleted data", "segment", part, "because", problem)
	}
}
