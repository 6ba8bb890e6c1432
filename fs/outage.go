package fs

import (
	"context"
	"sync/atomic"

	"dfs/internal/base/errors"
)

// outage remembers that a wait for the cluster ran out while the server had no lease. Until the cluster is back,
// queries fail at once: a program such as df or a shell makes several in a row, and each would wait QuorumWait again.
// Changes, reads and fsync still wait.
type outage struct {
	on      atomic.Bool
	refusal atomic.Pointer[errors.Refusal] // the cause of the last wait that ran out, if the nodes refuse this client
}

// waitRanOut begins an outage, unless the lease is live: then the cluster answers, and the wait was for something else.
func (s *Server) waitRanOut(refusal *errors.Refusal) {
	s.outage.refusal.Store(refusal)
	if s.LeaseLeft() > 0 || !s.outage.on.CompareAndSwap(false, true) {
		return
	}
	if ss := s.cur.Load(); ss != nil { // else Attach ends the outage
		ss.spawn(func(ctx context.Context) {
			_ = ss.be.Clerk.WaitLease(ctx) // the end of the session is an answer of the cluster, too
			s.outage.on.Store(false)
		})
	}
}

// query is do for an operation that only looks at names, attributes or free space.
func (s *Server) query(ctx context.Context, f func(*session) error) error {
	if s.outage.on.Load() && s.LeaseLeft() <= 0 {
		if refusal := s.outage.refusal.Load(); refusal != nil {
			return errors.New(errors.KindIO, "%w", refusal)
		}
		return errors.New(errors.KindIO, "the cluster has not answered for more than %v: check that a majority of its nodes runs (dfs status)", s.opts.QuorumWait)
	}
	return s.do(ctx, f)
}
