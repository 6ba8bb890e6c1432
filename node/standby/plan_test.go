package standby

import (
	stderrors "errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"dfs/blockstore/standbydir"
	"dfs/blockstore/standbyfeed"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/lockfile"
	"dfs/pool/disk"
	"dfs/pool/slot"
	"dfs/tests/support/expect"
)

const gib = 1 << 30

// box is a lone voter with the disks /1, /2 and /3, of which /2 is the roomiest.
type box struct {
	planner
	*situation
}

func newBox() *box {
	now := time.Unix(2_000_000_000, 0)
	b := &box{open: map[slot.DiskID]*openDisk{}, started: now.Add(-time.Hour),
		situation: &situation{now: now, patience: time.Minute, hasPool: true, isLone: true, hasLeader: true}}
	for id, free := range []uint64{1: 10 * gib, 2: 30 * gib, 3: 20 * gib}[1:] {
		at := diskRef{DiskID: slot.DiskID(id + 1), Path: fmt.Sprint("/", id+1)}
		b.disks = append(b.disks, poolDisk{ID: at.DiskID, Path: at.Path, Disk: new(disk.Disk),
			freeBytes: free, roomBytes: gib, standbyBytes: gib})
		b.open[at.DiskID] = &openDisk{diskRef: at, isScanned: true}
	}
	return b
}

// add makes a running standby that has covered index 100 just now. The first whole one is the current one.
func (b *box) add(id slot.DiskID, changes ...func(*standby)) *standby {
	sb := b.open[id].newStandby("dir")
	sb.state, sb.stop = following, func() {}
	sb.progress = standbyfeed.Progress{Synced: 100, Covered: 100, Moved: b.now, UsedBytes: gib}
	for _, change := range changes {
		change(sb)
	}
	b.all = append(b.all, sb)
	if b.current == nil && sb.state != draft {
		b.current = sb
	}
	return sb
}

func asDraft(sb *standby) { sb.state = draft }

func with(st state) func(*standby) {
	return func(sb *standby) { sb.state, sb.written = st, sb.progress.Moved.Add(-time.Hour) }
}

func pausedFor(d time.Duration) func(*standby) {
	return func(sb *standby) { sb.progress.Moved, sb.progress.Covered = sb.progress.Moved.Add(-d), 50 }
}

func lagging(sb *standby) {
	sb.progress.Lacks, sb.progress.Covered = sb.progress.Moved.Add(-time.Minute), 70
}

// unmeasured is the first report of a run, which precedes the standby's first reply.
func unmeasured(sb *standby) { sb.progress.UsedBytes = 0 }

// remember leaves a standby whose disk is missing.
func (b *box) remember(id slot.DiskID, since time.Duration) {
	b.current = &standby{diskRef: b.open[id].diskRef, progress: standbyfeed.Progress{Moved: b.now.Add(-since)}}
	b.disks[id-1].Disk = nil
	delete(b.open, id)
}

func (b *box) setFree(bytes uint64) {
	for i := range b.disks {
		b.disks[i].freeBytes = bytes
	}
}

// outgrow leaves a standby half of its room.
func (b *box) outgrow(sb *standby) {
	sb.progress.UsedBytes = gib / 2
	b.disks[sb.DiskID-1].freeBytes = 0
}

// decide returns the plan, the limit of erasing and the status in words.
func (b *box) decide() string {
	b.update(b.situation)
	p := b.plan(b.situation)
	var words []string
	if p.buildOn != nil {
		words = append(words, "build "+p.buildOn.Path)
	}
	for _, sb := range p.remove {
		words = append(words, "remove "+sb.Path)
	}
	if p.proof != nil {
		words = append(words, "mark "+p.proof.Path)
	}
	if l := b.eraseLimit(b.situation); l != nil {
		words = append(words, strings.ReplaceAll(fmt.Sprintf("limit %d/%d", l.Index, l.ShortIndex), fmt.Sprint(uint64(math.MaxUint64)), "-"))
	}
	if b.isLone {
		s := b.describe(b.situation)
		parts := slices.DeleteFunc([]string{string(s.State), s.Path, s.MovingTo, s.Problem}, func(part string) bool { return part == "" })
		words = append(words, strings.Join(parts, " "))
	}
	return strings.Join(words, ", ")
}

var planCases = map[string]struct {
	change func(*box)
	want   string
}{
	"the roomiest disk":  {func(*box) {}, "build /2, building /2"},
	"the owner's choice": {func(b *box) { b.choice.Disk = 1 }, "build /1, building /1"},
	"unfit disks": {func(b *box) { b.disks[1].SharesStoreDrive, b.disks[2].isExposed = true, true },
		"build /1, building /1"},
	"no room":                      {func(b *box) { b.setFree(gib + gib/2) }, "missing /1 has 1.5 GiB free, and needs 2.0 GiB"},
	"a chosen disk may be fuller":  {func(b *box) { b.setFree(gib); b.choice.Disk = 3 }, "build /3, building /3"},
	"a disk that is still opening": {func(b *box) { b.started = b.now; b.open[1].isScanned = false }, "building"},
	"a disk that has failed to take one": {func(b *box) { b.open[2].retryAt = b.now.Add(time.Second) },
		"build /3, building /3"},
	"a draft counts":     {func(b *box) { b.add(2, asDraft) }, "limit 100/100, building /2"},
	"a draft that hangs": {func(b *box) { b.add(2, asDraft, pausedFor(time.Minute)) }, "remove /2, limit 50/-, building"},
	"all is well":        {func(b *box) { b.add(1) }, "limit 100/100, following /1"},
	"a pause":            {func(b *box) { b.add(1, pausedFor(29*time.Second)) }, "limit 50/50, following /1"},
	"a stop prefers another disk": {func(b *box) { b.add(2, pausedFor(time.Minute)) },
		"build /3, limit 50/-, stopped /2 /3 it makes no progress"},
	"a full disk spares the draft beside a stopped one": {func(b *box) { b.add(2, pausedFor(time.Hour)); b.add(3, asDraft) },
		"limit 50/100, stopped /2 /3 it makes no progress"},
	"the stopped one resumes": {func(b *box) { b.add(2); b.add(3, asDraft) }, "remove /3, limit 100/100, following /2 /3"},
	"a replacement that lags": {func(b *box) { b.add(2, with(behind), pausedFor(0)); b.add(3, lagging) }, "limit 70/70, following /3"},
	"a replacement that has caught up": {func(b *box) { b.add(2, with(behind)); b.add(3) },
		"remove /2, limit 100/100, following /3"},
	"the only one stays without room": {func(b *box) { b.add(1, with(behind)); b.setFree(0) }, "limit 100/-, stopped /1 " +
		"it makes no progress; a new one cannot be built: /1 has 0 B free, and needs 1.0 GiB"},
	"a missing disk is awaited": {func(b *box) { b.remember(2, 20*time.Second) }, "limit 0/0, stopped /2 /2 is out of use"},
	"but not for ever":          {func(b *box) { b.remember(2, time.Minute) }, "build /3, limit 0/-, stopped /2 /3 /2 is out of use"},
	"a drain":                   {func(b *box) { b.add(2); b.disks[1].Draining = true }, "build /3, limit 100/100, following /2 /3"},
	"a move waits for the new one": {func(b *box) { b.add(2); b.add(1, lagging); b.choice.Disk = 1 },
		"limit 70/70, following /2 /1"},
	"a move ends": {func(b *box) { b.add(2); b.add(1); b.choice.Disk = 1 }, "remove /2, limit 100/100, following /1"},
	"a choice that is too full": {func(b *box) { b.add(2); b.choice.Disk = 1; b.disks[0].freeBytes = 0 },
		"limit 100/100, following /2 /1 has 0 B free, and needs 1.0 GiB"},
	"an unjudged one stays": {func(b *box) { b.add(2); b.add(1, with(unjudged), pausedFor(0)) }, "limit 50/50, following /2 /1"},
	"one that is ahead":     {func(b *box) { b.add(1); b.add(2, with(ahead)) }, "mark /2, limit 100/100, following /1"},
	"an old store builds none": {func(b *box) { b.isOld, b.isRecovered = true, true },
		"missing none is built before the pool is resumed"},
	"a recovery from an older one": {func(b *box) {
		b.add(1)
		b.add(2, with(ahead))
		b.isRecovered, b.timeline = true, slot.Timeline(b.now.Unix())
	}, "mark /2, limit 100/100, following /1"},
	"an old store keeps one that is ahead": {func(b *box) { b.add(1); b.add(2, with(ahead)); b.isOld, b.isRecovered = true, true },
		"limit 100/100, following /1"},
	"off waits for the judgement": {func(b *box) { b.add(1, with(unjudged)); b.choice.Off = true }, "limit 100/100, off"},
	"a forgotten disk holds up nothing": {func(b *box) { b.remember(3, 0); b.disks = b.disks[:2]; b.setFree(0) },
		"limit -/-, stopped /3 its disk has left the node; a new one cannot be built: /1 has 0 B free, and needs 2.0 GiB"},
	"a resume gives it up": {func(b *box) { b.add(1); b.add(2, with(ahead)); b.timeline = slot.Timeline(b.now.Unix()) },
		"remove /2, limit 100/100, following /1"},
	"an SSD comes first":               {func(b *box) { b.disks[0].isSSD = true }, "build /1, building /1"},
	"the owner's choice before an SSD": {func(b *box) { b.disks[0].isSSD, b.choice.Disk = true, 3 }, "build /3, building /3"},
	"an SSD without room": {func(b *box) { b.add(2); b.disks[0].isSSD, b.disks[0].freeBytes = true, gib },
		"limit 100/100, following /2"},
	"a new SSD":                    {func(b *box) { b.add(2); b.disks[0].isSSD = true }, "build /1, limit 100/100, following /2 /1"},
	"a move to an SSD ends":        {func(b *box) { b.add(2); b.add(1); b.disks[0].isSSD = true }, "remove /2, limit 100/100, following /1"},
	"a missing disk may be an SSD": {func(b *box) { b.remember(2, 0); b.disks[0].isSSD = true }, "limit 0/0, following /2"},
	"no move between SSDs": {func(b *box) { b.add(1); b.disks[0].isSSD, b.disks[1].isSSD = true, true },
		"limit 100/100, following /1"},
	"an outgrown one needs only its room": {func(b *box) { b.setFree(gib); b.outgrow(b.add(1)) },
		"build /2, limit 100/100, following /1 /2"},
	"an outgrown one stays without room": {func(b *box) { b.setFree(0); b.outgrow(b.add(1)) },
		"limit 100/100, following /1 it has outgrown that disk, and /2 has 0 B free, and needs 1.0 GiB"},
	"an outgrown one leaves an SSD": {func(b *box) { b.outgrow(b.add(1)); b.add(2); b.disks[0].isSSD = true },
		"remove /1, limit 100/100, following /2"},
	"an unmeasured one has not outgrown its disk": {func(b *box) { b.add(1, unmeasured); b.disks[0].freeBytes = 0 },
		"limit 100/100, following /1"},
	"an unmeasured replacement stays": {func(b *box) { b.setFree(0); b.outgrow(b.add(1)); b.add(2, unmeasured, lagging) },
		"limit 70/70, following /1 /2"},
	"a new one beside a broken one needs only its room": {func(b *box) { b.add(3, with(behind)); b.setFree(gib) },
		"build /3, limit 100/-, stopped /3 /3 it makes no progress"},
	"leftovers go together": {func(b *box) { b.add(1); b.add(1, with(behind)); b.add(2); b.add(3, pausedFor(time.Minute)) },
		"remove /1, remove /2, remove /3, limit 100/100, following /1"},
	"leftovers stay until one has caught up": {func(b *box) { b.add(1, with(behind)); b.add(2, pausedFor(time.Minute)); b.add(3, lagging) },
		"limit 70/70, following /3"},
	"leftovers stay after a recovery": {func(b *box) { b.add(1); b.add(2); b.add(3, with(behind)); b.isRecovered = true },
		"limit 100/100, following /1"},
	"a leftover spares a build": {func(b *box) { b.add(1, with(behind)); b.add(2, with(behind)); b.add(3, with(unjudged)) },
		"limit 100/100, stopped /1 /3 it makes no progress"},
	"a leftover that is ahead stops a move": {func(b *box) { b.add(1); b.add(2); b.add(3, with(ahead)); b.choice.Disk = 2 },
		"mark /3, limit 100/100, following /2"},
	"off":                 {func(b *box) { b.add(1); b.choice.Off = true }, "remove /1, limit 100/100, off"},
	"off in an old store": {func(b *box) { b.add(1); b.choice.Off, b.isRecovered = true, true }, "limit 100/100, off"},
	"a second voter":      {func(b *box) { b.add(1); b.isLone = false }, "remove /1, limit 100/100"},
	"a new second voter":  {func(b *box) { b.add(1); b.isLone, b.wasLone = false, b.now }, "limit 100/100"},
	"a dead second voter": {func(b *box) { b.add(1); b.isLone, b.hasLeader = false, false }, "limit 100/100"},
}

func TestPlan(t *testing.T) {
	for name, c := range planCases {
		b := newBox()
		c.change(b)
		if got := b.decide(); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, c.want)
		}
	}
}

func TestAStandbyDoesNotReturnAtOnceToAnSSDOnWhichItHasStopped(t *testing.T) {
	b := newBox()
	b.now = time.Now()
	b.disks[0].isSSD = true
	b.add(1, pausedFor(time.Minute), func(sb *standby) { sb.stop, sb.dir = nil, "" })
	b.add(2)
	b.update(b.situation)
	m := &Manager{planner: b.planner}
	m.carryOut(plan{remove: b.plan(b.situation).remove}, b.situation)
	m.wg.Wait()
	b.planner = m.planner
	if got, want := b.decide(), "limit 100/100, following /2"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestOnlyAnUnusedStandbyIsRemoved(t *testing.T) {
	pool := t.TempDir()
	dir := filepath.Join(pool, "standby-1")
	expect.NoError(t, os.Mkdir(dir, 0o700))
	expect.Error(t, removeStandby(dir), errors.KindInvalid, "in use as a store")

	expect.WriteFile(t, filepath.Join(dir, standbydir.Mark), "")
	lock := expect.Value(lockfile.Lock(filepath.Join(dir, "node.lock"), 0o600))
	if err := removeStandby(dir); !errors.Is(err, errors.KindBusy) {
		t.Errorf("a locked standby: %v", err)
	}
	expect.Names(t, pool, "standby-1")

	expect.NoError(t, stderrors.Join(lock.Close(), removeStandby(dir)))
	expect.Names(t, pool)
}

func TestADamagedRecordStillCountsAsAStandby(t *testing.T) {
	dir, at := t.TempDir(), diskRef{DiskID: 7, Path: "/disk"}
	first := memory{dir: dir}
	expect.NoError(t, stderrors.Join(first.storeFirst(at), first.storeFirst(diskRef{DiskID: 8})))
	if got, exists := (&memory{dir: dir}).load(); got != at || !exists {
		t.Errorf("loaded %v, %v", got, exists)
	}
	expect.WriteFile(t, filepath.Join(dir, memoryName), "{")
	second := memory{dir: dir}
	if got, exists := second.load(); got != (diskRef{}) || !exists {
		t.Errorf("loaded %v, %v", got, exists)
	}
	expect.NoError(t, second.clear())
	expect.Names(t, dir)
}
