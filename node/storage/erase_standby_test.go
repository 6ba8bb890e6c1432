package storage_test

import (
	"math"
	"testing"
	"time"

	"dfs/internal/wire/poolpb"
)

// limitTo sets the limit of later replies, and waits for one.
func (r eraseRig) limitTo(index, shortIndex uint64) {
	r.EditReplies(func(reply *poolpb.ReportResponse) {
		reply.EraseLimit = &poolpb.EraseLimit{Index: index, ShortIndex: shortIndex}
	})
	settle()
}

func (r eraseRig) index() uint64 {
	_, index := r.Table()
	return index
}

func TestNothingIsErasedBeyondTheStandby(t *testing.T) {
	forEachDeletion(t, func(r eraseRig, giveUp func(), left []int) {
		r.limitTo(r.index(), math.MaxUint64)
		giveUp()
		r.holdsAfter(3*pastTheWait, 0, 1, 2)
		if now, _ := r.Table(); r.report().Backlog > 0 || len(now.Discards) > 0 {
			r.Errorf("the leader has to wait for the standby: %v, %v", r.report(), now.Discards)
		}
		r.limitTo(r.index(), math.MaxUint64)
		r.holdsAfter(time.Second, left...)
	})
}

func TestAFullDiskWaitsOnlyForAStandbyThatWorks(t *testing.T) {
	forEachDeletion(t, func(r eraseRig, giveUp func(), left []int) {
		synced := r.index()
		r.limitTo(synced, synced)
		giveUp()
		r.a.disk.SetRoom(1)
		r.holdsAfter(pastTheWait, 0, 1, 2)
		r.limitTo(synced, math.MaxUint64)
		r.holdsAfter(time.Second, left...)
	})
}

func TestWhatTheStandbyKnowsAsFreeIsErasedFirst(t *testing.T) {
	runErasing(t, func(r eraseRig) {
		r.limitTo(0, 0)
		r.freeSlot()
		synced := r.index()
		time.Sleep(3 * time.Minute)
		r.free(ref(r.segment, 1))
		r.holdsAfter(pastTheWait, 0, 1, 2)
		r.limitTo(synced, synced)
		r.holdsAfter(time.Second, 1, 2)
	})
}

func TestLaterFreesDoNotKeepAFullDiskFromErasing(t *testing.T) {
	runErasing(t, func(r eraseRig) {
		r.limitTo(0, 0)
		r.a.disk.SetRoom(1)
		settle()
		r.freeSlot()
		settle()
		synced := r.index()
		r.free(ref(r.segment, 1))
		settle()
		r.limitTo(synced, synced)
		r.holdsAfter(time.Second, 1, 2)
	})
}
