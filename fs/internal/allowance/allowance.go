// Package allowance keeps what a session may still add to each quota tree.
//
// Invariant: the stock is at most the allowance that the cluster will hold once the session's records have applied.
// Spending and releasing happen under the lock that orders the log. No grant is requested until a release is durable.
package allowance

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/vocab/quota"
	"dfs/wal"
)

const (
	// heldWait is how long a claim waits for a silent session's allowance. It outlasts the default lease.
	heldWait = 15 * time.Second
	// recallPause is the least time between a session's recalls, each of which makes all sessions flush.
	recallPause = 50 * time.Millisecond
)

// Bill is the effect of one operation on quotas.
type Bill struct {
	Events quota.Events
	Exempt bool // no limit refuses the operation
	claims []quota.Claim
}

// Emptied returns an empty bill that reuses the memory of b.
func (b *Bill) Emptied() Bill { return Bill{Events: b.Events[:0], claims: b.claims[:0]} }

// Add enters the change of one inode.
func (b *Bill) Add(ino uint64, old, now quota.Inode) {
	b.Events.Change(ino, old, now)
	switch from, to := old.Tree(ino), now.Tree(ino); {
	case b.Exempt:
	case from == to || now.Use.IsZero():
		b.claim(quota.Account{Tree: from}, now.Use.Minus(old.Use))
	case old.Limit.IsZero(): // otherwise a quota has ended, and the trees around it do not grow
		b.claim(quota.Account{Tree: to, From: from}, now.Use)
	}
}

func (b *Bill) claim(account quota.Account, a quota.Amount) {
	if i := slices.IndexFunc(b.claims, func(c quota.Claim) bool { return c.Account == account }); i >= 0 {
		b.claims[i].Amount = b.claims[i].Plus(a)
	} else if account.Tree != 0 {
		b.claims = append(b.claims, quota.Claim{Account: account, Amount: a})
	}
}

// Assemble adds the finished bill to the operation's record.
func (b *Bill) Assemble(op *wal.Op) {
	for i := range b.claims {
		b.claims[i].Amount = b.claims[i].Positive()
	}
	b.claims = slices.DeleteFunc(b.claims, quota.Claim.IsZero)
	for _, c := range b.claims {
		b.Events.Spend(c)
	}
	op.Sections.Append(wal.SectionQuota, b.Events)
}

// Stock is the allowances of one session. It is safe for concurrent use.
type Stock struct {
	leader quota.Leader
	log    wal.Log
	asking *semaphore.Weighted // held during a grant or a release, never during a recall; comes before order
	asked  bool                // a grant was ever requested; guarded by asking

	order      *sync.Mutex // of the log; guards the rest
	left       map[quota.Account]quota.Amount
	nextRecall time.Time
}

// New returns an empty stock. The session commits under order.
func New(leader quota.Leader, log wal.Log, order *sync.Mutex) *Stock {
	return &Stock{leader: leader, log: log, asking: semaphore.NewWeighted(1), order: order,
		left: map[quota.Account]quota.Amount{}}
}

// Lacks returns the first part of the bill that the stock does not cover, or a zero claim. The caller holds order.
func (s *Stock) Lacks(b *Bill) quota.Claim {
	for _, c := range b.claims {
		if c.Amount = c.Minus(s.left[c.Account]).Positive(); !c.IsZero() {
			return c
		}
	}
	return quota.Claim{}
}

// Spend pays a committed bill. The caller has held order since Lacks.
func (s *Stock) Spend(b *Bill) {
	for _, c := range b.claims {
		s.left[c.Account] = s.left[c.Account].Minus(c.Amount)
	}
}

// Refill returns once the stock has covered the bill. It fails with quota.ErrExceeded only after all sessions have
// flushed, because their removals may make room.
func (s *Stock) Refill(ctx context.Context, b *Bill) error {
	for began, flushed := time.Now(), false; ; flushed = true {
		tree, err := s.ask(ctx, b)
		switch exceeded := errors.Is(err, errors.KindQuota); {
		case !exceeded && !errors.Is(err, errors.KindAgain):
			return err
		case flushed && (exceeded || time.Since(began) > heldWait):
			return quota.ErrExceeded
		case exceeded:
			tree = 0 // no release would help
		}
		if err := s.recall(ctx, tree); err != nil {
			return err
		}
	}
}

// ask requests what the bill lacks. With an error it returns the tree concerned.
func (s *Stock) ask(ctx context.Context, b *Bill) (tree uint64, _ error) {
	if err := s.asking.Acquire(ctx, 1); err != nil {
		return 0, err
	}
	defer s.asking.Release(1)
	for {
		s.order.Lock()
		c := s.Lacks(b)
		s.order.Unlock()
		if c.IsZero() {
			return 0, nil
		}
		s.asked = true
		granted, err := s.leader.Grant(ctx, c)
		if err != nil {
			return c.Tree, err
		}
		s.order.Lock()
		s.left[c.Account] = s.left[c.Account].Plus(granted)
		s.order.Unlock()
	}
}

func (s *Stock) recall(ctx context.Context, tree uint64) error {
	s.order.Lock()
	pause := max(0, time.Until(s.nextRecall))
	s.nextRecall = time.Now().Add(pause + recallPause)
	s.order.Unlock()
	// The flush of a recall would wait for data on its way to the pool, which needs the lock that the caller holds.
	if err := cmp.Or(s.log.Flush(ctx, 0), retry.Sleep(ctx, pause)); err != nil {
		return err
	}
	return s.leader.Recall(ctx, tree)
}

// Release ends all allowances, including those whose grant got no reply. commit adds a section to the log, under order.
// ctx must end only with the session.
func (s *Stock) Release(ctx context.Context, commit func(quota.Events) error) error {
	if err := s.asking.Acquire(ctx, 1); err != nil {
		return err
	}
	defer s.asking.Release(1)
	if !s.asked {
		return nil
	}
	var events quota.Events
	events.Release()
	s.order.Lock()
	clear(s.left)
	err := commit(events)
	s.order.Unlock()
	if err != nil {
		return err
	}
	return s.log.Flush(ctx, 0)
}
