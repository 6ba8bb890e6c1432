package storage_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/vocab/selfcheck"
	"dfs/internal/wire/poolpb"
	"dfs/node/storage"
	"dfs/pool/report"
	"dfs/pool/slot"
	"dfs/pool/table"
)

const (
	almostTheWait = storage.DefaultEraseAfter - time.Minute
	pastTheWait   = storage.DefaultEraseAfter + 2*time.Minute
)

// replica is a member's table at an index, or the error of each call.
type replica struct {
	table *table.Table
	index uint64
	err   error
}

// followers is a cluster whose members m2 and m3 may have another replica than the leader.
type followers struct {
	storage.Cluster
	replica atomic.Pointer[replica]
	blamed  atomic.Pointer[selfcheck.Failure]
}

func (f *followers) Segment(ctx context.Context, address string, id slot.SegmentID) (*table.Segment, uint64, error) {
	own := f.replica.Load()
	switch {
	case own == nil || address == "m1":
		return f.Cluster.Segment(ctx, address, id)
	case own.err != nil:
		return nil, 0, own.err
	}
	return own.table.Segment(id), own.index, nil
}

// eraseRig has one segment, on a node that waits as by default and on another.
type eraseRig struct {
	rig
	a, b      *node
	segment   slot.SegmentID
	followers *followers
}

func runErasing(t *testing.T, test func(eraseRig)) {
	run(t, func(r rig) {
		a, b, f := r.node("a"), r.node("b"), &followers{Cluster: r.Cluster}
		a.Close()
		a.options.EraseAfter = storage.DefaultEraseAfter
		a.options.Cluster = f
		a.options.Failed = func(failure selfcheck.Failure) { f.blamed.Store(&failure) }
		r.start(a)
		test(eraseRig{rig: r, a: a, b: b, segment: r.fill(a, b), followers: f})
	})
}

// holdsAfter waits, and then checks which slots have their bytes on the disk.
func (r eraseRig) holdsAfter(wait time.Duration, slots ...int) {
	r.Helper()
	time.Sleep(wait)
	settle()
	for n := range 3 {
		if got := r.a.disk.CountBlock(block(ref(r.segment, n))) > 0; got != slot.SetOf(slots...).Has(n) {
			r.Fatalf("slot %d is on the disk: %v; want %v", n, got, slots)
		}
	}
}

func (r eraseRig) report() *poolpb.DiskReport { return r.reports(r.a, poolpb.Health_HEALTH_OK, "") }

func (r eraseRig) freeSlot() { r.free(ref(r.segment, 0)) }

// moveCopy moves a's copy to a new node.
func (r eraseRig) moveCopy() {
	c := r.node("c")
	r.ok(r.Change(table.AddCopy{Segment: r.segment, Disk: c.id}))
	r.lacks(c, r.segment)
	r.ok(r.Change(table.RemoveCopy{Disk: r.a.id, Segment: r.segment, ID: r.copyOn(r.a, r.segment).ID}))
}

// forEachDeletion runs a test for a slot and for a whole copy. left are the slots that the deletion leaves.
func forEachDeletion(t *testing.T, test func(r eraseRig, giveUp func(), left []int)) {
	t.Run("slot", func(t *testing.T) { runErasing(t, func(r eraseRig) { test(r, r.freeSlot, []int{1, 2}) }) })
	t.Run("copy", func(t *testing.T) { runErasing(t, func(r eraseRig) { test(r, r.moveCopy, nil) }) })
}

func TestDeletedDataWaitsButCountsAsFree(t *testing.T) {
	forEachDeletion(t, func(r eraseRig, giveUp func(), left []int) {
		giveUp()
		waiting := r.report()
		if now, _ := r.Table(); waiting.Backlog > 0 || len(now.Discards)+len(r.LastReport("a").Strays) > 0 {
			r.Errorf("the leader has to wait: %v, %v", r.LastReport("a"), now.Discards)
		}
		r.holdsAfter(almostTheWait, 0, 1, 2)
		r.holdsAfter(pastTheWait-almostTheWait, left...)
		erased := r.report()
		if waiting.UsedBytes != erased.UsedBytes || waiting.FreeBytes != erased.FreeBytes || erased.ErasableBytes > 0 {
			r.Errorf("%v became %v", waiting, erased)
		}
	})
}

func TestEachSlotHasItsOwnWaitWhichAStartRenews(t *testing.T) {
	runErasing(t, func(r eraseRig) {
		r.freeSlot()
		time.Sleep(almostTheWait)
		r.free(ref(r.segment, 1))
		r.holdsAfter(almostTheWait, 1, 2)
		r.a.Close()
		r.start(r.a)
		r.holdsAfter(almostTheWait, 1, 2)
		r.holdsAfter(pastTheWait-almostTheWait, 2)
	})
}

func TestAWriteTakesTheSpaceOfDeletedData(t *testing.T) {
	forEachDeletion(t, func(r eraseRig, giveUp func(), left []int) {
		next := r.grant(1, r.a, r.b)
		giveUp()
		r.holdsAfter(0, 0, 1, 2)
		r.a.disk.SetRoom(1)
		r.ok(r.put(r.a, ref(next, 0)))
		r.holdsAfter(0, left...)
	})
}

func TestTheLeadersTableAloneErasesNothing(t *testing.T) {
	forEachDeletion(t, func(r eraseRig, giveUp func(), _ []int) {
		sound, _ := r.Table()
		r.followers.replica.Store(&replica{table: sound, index: 1000})
		giveUp()
		r.holdsAfter(pastTheWait, 0, 1, 2)
		if got := r.report(); !strings.Contains(got.EraseProblem, "m2, m3 still uses") || got.Backlog+got.ErasableBytes > 0 {
			r.Error(got)
		}
		if got := r.followers.blamed.Load(); got == nil || *got != (selfcheck.Failure{Check: selfcheck.Table, Machine: "m1"}) {
			r.Errorf("the node blames %v", got)
		}
		r.a.disk.SetRoom(0)
		r.holdsAfter(time.Minute, 0, 1, 2)
	})
}

func TestAMoveDoesNotEraseAWronglyFreedSlot(t *testing.T) {
	runErasing(t, func(r eraseRig) {
		name := table.CopyName{Disk: r.a.id, Segment: r.segment, ID: r.copyOn(r.a, r.segment).ID}
		r.freeSlot()
		r.moveCopy()
		now, index := r.Table()
		sound := *now.Segment(r.segment)
		sound.Free = ""
		r.followers.replica.Store(&replica{table: &table.Table{Segments: []*table.Segment{&sound}}, index: index + 1000})
		r.holdsAfter(pastTheWait, 0, 1, 2)
		r.a.Close() // the node forgets which slots were called free
		r.start(r.a)
		r.ok(r.Change(table.DiscardUnlisted(name)))
		r.holdsAfter(pastTheWait, 0, 1, 2)
	})
}

func TestALaggingTableNeitherAgreesNorBlames(t *testing.T) {
	forEachDeletion(t, func(r eraseRig, giveUp func(), left []int) {
		r.followers.replica.Store(&replica{table: &table.Table{}})
		giveUp()
		for range 3 { // the silence holds up these too
			r.free(ref(r.fill(r.a, r.b), 0))
		}
		r.holdsAfter(pastTheWait+time.Minute, 0, 1, 2)
		if got := r.report(); !strings.Contains(got.EraseProblem, "reply from m2, m3") || r.followers.blamed.Load() != nil {
			r.Error(got, r.followers.blamed.Load())
		} else if got.ErasableBytes > 0 {
			r.Errorf("the node offers space that it cannot free: %v", got)
		}
		r.followers.replica.Store(nil)
		r.holdsAfter(time.Minute, left...)
		if got := r.report(); got.EraseProblem != "" {
			r.Error(got)
		}
	})
}

func TestAMembersErrorIsNoConsent(t *testing.T) {
	for _, kind := range []errors.Kind{errors.KindAccess, errors.KindNotImpl} {
		runErasing(t, func(r eraseRig) {
			r.followers.replica.Store(&replica{err: errors.Of(kind)})
			r.freeSlot()
			r.holdsAfter(pastTheWait, 0, 1, 2)
			r.followers.replica.Store(nil)
			r.holdsAfter(time.Minute, 1, 2)
		})
	}
}

func TestAWaitingCopyThatIsListedAgainStays(t *testing.T) {
	runErasing(t, func(r eraseRig) {
		r.moveCopy()
		settle()
		r.ok(r.Change(table.AddCopy{Segment: r.segment, Disk: r.a.id}))
		r.holdsAfter(pastTheWait, 0, 1, 2)
		if got := r.report(); got.PulledBytes+got.ErasableBytes > 0 || got.EraseProblem != "" {
			r.Error(got)
		}
	})
}

func TestAWaitingCopyWithLostDataBecomesAnUnlistedCopy(t *testing.T) {
	runErasing(t, func(r eraseRig) {
		r.moveCopy()
		settle()
		now, _ := r.Table()
		for _, c := range now.Segment(r.segment).Copies {
			r.ok(r.Change(table.Forget{Disks: []slot.DiskID{c.Disk}, AcceptLoss: true}))
		}
		r.holdsAfter(0, 0, 1, 2)
		if got := r.LastReport("a"); len(got.Strays) != 1 {
			r.Error(got)
		}
	})
}

func TestAWaitingCopyStaysWhileTheOthersAreDown(t *testing.T) {
	runErasing(t, func(r eraseRig) {
		r.moveCopy()
		r.EditReplies(func(reply *poolpb.ReportResponse) {
			for _, d := range reply.Disks {
				d.Down = d.Disk != uint64(r.a.id)
			}
		})
		r.holdsAfter(pastTheWait, 0, 1, 2)
	})
}

func (r eraseRig) replyWithAge(age poolpb.StoreAge) {
	r.EditReplies(func(reply *poolpb.ReportResponse) { reply.StoreAge = age })
}

func TestAnOldStoreErasesNothing(t *testing.T) {
	runErasing(t, func(r eraseRig) {
		r.replyWithAge(poolpb.StoreAge_STORE_AGE_OLD)
		r.freeSlot()
		r.holdsAfter(pastTheWait, 0, 1, 2)
		if got := r.report(); got.EraseProblem != report.OldStore || got.ErasableBytes+got.Backlog > 0 {
			r.Errorf("the report is %v", got)
		}
		r.replyWithAge(poolpb.StoreAge_STORE_AGE_CURRENT)
		r.holdsAfter(0, 1, 2)
	})
}

func TestAReplyWithoutAKnownStoreAgeIsRefused(t *testing.T) {
	for _, age := range []poolpb.StoreAge{poolpb.StoreAge_STORE_AGE_UNKNOWN, 99} {
		runErasing(t, func(r eraseRig) {
			r.replyWithAge(age)
			r.freeSlot()
			r.holdsAfter(pastTheWait, 0, 1, 2)
			if _, err := r.a.Contact(); !strings.Contains(fmt.Sprint(err), "upgrade the leader") {
				r.Errorf("with the age %v, the contact is %v", age, err)
			}
			r.replyWithAge(poolpb.StoreAge_STORE_AGE_CURRENT)
			r.holdsAfter(pastTheWait, 1, 2)
		})
	}
}
