package lockserver

import (
	"context"
	"time"

	"dfs/internal/base/compat"
)

// completeHolder is all that a clerk calls. No field is nil.
type completeHolder struct {
	Holder
	RevokePreparer
	OrphanReporter
	Syncer
	reserver
	grantee
	closeDrainer
}

// adaptHolder adds a fallback for each method that h lacks. h may be nil.
func adaptHolder(h Holder) *completeHolder {
	idle := idleHolder{orphans: h != nil}
	return &completeHolder{
		compat.Or[Holder](h, idle), compat.Or[RevokePreparer](h, idle), compat.Or[OrphanReporter](h, idle),
		compat.Or[Syncer](h, idle), compat.Or[reserver](h, idle), compat.Or[grantee](h, idle),
		compat.Or[closeDrainer](h, idle),
	}
}

// idleHolder caches, buffers and reserves nothing.
type idleHolder struct{ orphans bool }

func (idleHolder) Revoke(LockID, Mode) (uint64, bool, error) { return 0, false, nil }
func (idleHolder) LeaseExpired()                             {}
func (idleHolder) SessionEnded(error)                        {}
func (idleHolder) PrepareRevoke(LockID, Mode)                {}
func (h idleHolder) OrphansLeft() bool                       { return h.orphans }
func (idleHolder) SyncAll(context.Context) error             { return nil }
func (idleHolder) ReturnReservation(context.Context) error   { return nil }
func (idleHolder) EndGrants() error                          { return nil }
func (idleHolder) DrainCloses(context.Context, LockID)       {}

// completeStream is all that a clerk needs of a stream.
type completeStream struct {
	ClientStream
	Mover
	patienceFactor time.Duration // see unrenewedMax
}

// adaptStream gives a slow leader no more time if s cannot look for another leader.
func adaptStream(s ClientStream) completeStream {
	if m, ok := s.(Mover); ok {
		return completeStream{s, m, unrenewedMax}
	}
	return completeStream{s, alwaysMoved{}, 1}
}

type alwaysMoved struct{}

func (alwaysMoved) Moved(context.Context) bool { return true }
