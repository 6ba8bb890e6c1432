package replsync

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/wal"
)

// TestFloorOfWhatIsFollowed: an entry may revive part of a chunk that the source has dropped since. So the floor must
// be the source's index, whichever source ends the copy.
func TestFloorOfWhatIsFollowed(t *testing.T) {
	r := newTestReplica(t)
	last := r.logWrite(t)
	p := r.newPull(t, 0, last)
	p.floor, p.applied = last, last+20
	must(t, p.follow(t.Context()))
	if m, _ := r.Copier.mark.get(); m.Floor != p.applied {
		t.Errorf("the floor is %d, the source at %d", m.Floor, p.applied)
	}
}

// cannotFollow is a device that fails to redo entries during a copy.
type cannotFollow struct{ blockstore.Device }

func (cannotFollow) Follow(uint64, *wal.Record, func(blockstore.ChunkID) bool) error {
	return syscall.EROFS
}

// TestFollowingFails: a copy never passes an entry that it could not redo, and tries another source only if the source
// is at fault.
func TestFollowingFails(t *testing.T) {
	for says, tc := range map[string]struct {
		spoil func(r *testReplica, p *pull, last uint64)
		local bool
	}{
		"less than": {func(r *testReplica, p *pull, _ uint64) { r.source.applied, p.goal.index = 1, 2 }, false},
		"input/output": {func(r *testReplica, _ *pull, _ uint64) {
			r.Copier.mark.commit = func(func() error) error { return syscall.EIO }
		}, true},
		"the device failed": {func(r *testReplica, _ *pull, _ uint64) { r.Copier.dev = cannotFollow{r.Copier.dev} }, true},
		"decode": {func(r *testReplica, p *pull, last uint64) {
			must(t, r.Copier.stores.Entries.StoreLog(&raft.Log{Index: last + 1, Term: 1, Data: []byte("x")}))
			p.goal.index, r.Copier.deferred = last, last+1
		}, true},
		"cannot be read": {func(r *testReplica, p *pull, last uint64) { p.goal.index, r.Copier.deferred = last, last+1 }, true},
	} {
		r := newTestReplica(t)
		last := r.logWrite(t)
		p := r.newPull(t, 0, last)
		r.source.applied = last + 1
		tc.spoil(r, p, last)
		err := p.step(t.Context())
		if err == nil || !strings.Contains(err.Error(), says) || p.local != tc.local || p.goal.index >= r.Copier.deferred {
			t.Errorf("%s: %v, at index %d; the fault is local: %v", says, err, p.goal.index, p.local)
		}
	}
}

func TestPauseAfter(t *testing.T) {
	const ms = time.Millisecond
	for what, c := range map[string]struct {
		took            time.Duration
		copied, written int64
		want            time.Duration
	}{
		"nobody writes":    {100 * ms, 64, 0, 0},
		"few write":        {100 * ms, 64, 2, 25 * ms},
		"many write":       {100 * ms, 64, 640, 200 * ms},
		"nothing differed": {100 * ms, 0, 64, 0},
		"the source hung":  {time.Minute, 64, 64, yieldMax},
	} {
		if got := pauseAfter(c.took, c.copied, c.written); got != c.want {
			t.Errorf("%s: %v, want %v", what, got, c.want)
		}
	}
}
