package dcache

import (
	"fmt"
	"math/rand"
	"testing"
	"testing/synctest"
	"time"
)

// registryModel is a kernel, a file server and the requests between them, seen from one goroutine: a revoke
// and a reply may come in any order between the steps of a request.
type registryModel struct {
	t        *testing.T
	l        *Registry
	r        *rand.Rand
	valid    map[Name]bool   // what the kernel takes without asking
	held     map[uint64]bool // the lock of a directory is held, so its names may be handed out
	revokes  map[uint64]int  // of a directory so far
	requests []*modelRequest
	rename   *modelRename
}

type modelRequest struct {
	mark      Mark
	name      Name
	computed  bool // the file server has answered
	cacheable bool
	offered   bool
	ttl       time.Duration
	revokes   int // of the directory when it was computed
}

type modelRename struct {
	from, to Name
	exchange bool
}

func (m *registryModel) anyName() Name {
	return Name{uint64(1 + m.r.Intn(3)), fmt.Sprint(m.r.Intn(3))}
}

func (m *registryModel) step() {
	switch k := m.r.Intn(10); {
	case k < 2:
		m.requests = append(m.requests, &modelRequest{mark: m.l.Begin(), name: m.anyName()})
	case k < 6 && len(m.requests) > 0:
		m.advance(m.r.Intn(len(m.requests)))
	case k == 6:
		if m.rename == nil {
			m.rename = &modelRename{m.anyName(), m.anyName(), m.r.Intn(2) == 0}
			m.l.BeginMove(m.rename.from, m.rename.to, m.rename.exchange)
		} else {
			m.endRename()
		}
	case k == 7:
		m.revoke(uint64(1 + m.r.Intn(3)))
	case k == 8:
		m.held[uint64(1+m.r.Intn(3))] = true
	}
}

// advance does the next step of a request: the file server computes, the answer is made, the kernel takes it.
func (m *registryModel) advance(i int) {
	r := m.requests[i]
	switch {
	case !r.computed:
		r.computed, r.cacheable, r.revokes = true, m.held[r.name.Dir], m.revokes[r.name.Dir]
	case !r.offered:
		r.offered = true
		if r.cacheable {
			r.ttl = m.l.NameTimeout(r.mark, r.name.Dir, r.name.Name, time.Minute, false)
		}
	default:
		if r.ttl > 0 && r.revokes != m.revokes[r.name.Dir] {
			m.t.Fatalf("name %q of directory %d is handed out, computed before a revoke", r.name.Name, r.name.Dir)
		}
		m.deliver(r)
		m.requests = append(m.requests[:i], m.requests[i+1:]...)
	}
}

func (m *registryModel) deliver(r *modelRequest) {
	m.valid[r.name] = r.ttl > 0
	m.l.End(r.mark)
}

func (m *registryModel) endRename() {
	n := m.rename
	m.rename = nil
	m.l.EndMove(n.from, n.to)
	if n.from == n.to {
		return
	}
	a, b := m.valid[n.from], m.valid[n.to]
	m.valid[n.to], m.valid[n.from] = a, n.exchange && b
}

// revoke takes the names of dir. The kernel's expiry waits for the requests in the directory that are answered.
func (m *registryModel) revoke(dir uint64) {
	m.held[dir] = false
	m.revokes[dir]++
	t := m.l.Take(dir)
	if m.rename != nil && (m.rename.from.Dir == dir || m.rename.to.Dir == dir) {
		m.endRename()
	}
	kept := m.requests[:0]
	for _, r := range m.requests {
		if r.offered && r.name.Dir == dir {
			m.deliver(r)
		} else {
			kept = append(kept, r)
		}
	}
	m.requests = kept
	for _, name := range t.Names {
		m.valid[Name{dir, name}] = false
	}
	for n, valid := range m.valid {
		if n.Dir == dir && valid {
			m.t.Fatalf("name %q of directory %d is valid in the kernel after a revoke", n.Name, dir)
		}
	}
}

// TestRegistryModel: after a revoke the kernel has no valid name of the directory, whatever was in flight. The test fails if
// NameTimeout ignores drops or names being moved, or if BeginMove passes no deadline on.
func TestRegistryModel(t *testing.T) { synctest.Test(t, testRegistryModel) }

func testRegistryModel(t *testing.T) {
	for seed := range int64(300) {
		l := NewRegistry()
		l.sharedQuiet = 0
		m := &registryModel{t: t, l: l, r: rand.New(rand.NewSource(seed)), valid: map[Name]bool{}, held: map[uint64]bool{1: true, 2: true, 3: true},
			revokes: map[uint64]int{}}
		for range 400 {
			m.step()
		}
		for len(m.requests) > 0 {
			m.advance(0)
		}
		names := 0
		for _, d := range l.dirs {
			names += len(d.valid)
		}
		if names != l.count {
			t.Fatalf("seed %d: %d names are counted, %d there", seed, l.count, names)
		}
		if len(l.active) > 0 || len(l.dropped) > 0 {
			t.Fatalf("seed %d: without requests the registry remembers %d marks and %d drops", seed, len(l.active), len(l.dropped))
		}
	}
}

func TestRegistryAttributes(t *testing.T) {
	l := NewRegistry()
	old := l.Begin()
	if got := l.AttrTimeout(old, 7, time.Second); got != time.Second {
		t.Errorf("nothing was dropped: %v", got)
	}
	l.drop(7)
	if l.AttrTimeout(old, 7, time.Second) != 0 {
		t.Error("attributes computed before a drop are handed out after it")
	}
	if l.AttrTimeout(old, 8, time.Second) == 0 {
		t.Error("the drop of one inode keeps another's attributes")
	}
	young := l.Begin()
	if l.AttrTimeout(young, 7, time.Second) == 0 {
		t.Error("a request after the drop may be cached")
	}
	if at := l.lastAttrReply(7); time.Since(at) > time.Minute {
		t.Errorf("inode 7 was handed out just now: %v", at)
	}
	if at := l.lastAttrReply(9); !at.IsZero() {
		t.Errorf("inode 9 was never handed out: %v", at)
	}
	for i := range uint64(recentMax) {
		l.AttrTimeout(young, 100+i, time.Second)
	}
	if l.lastAttrReply(7).IsZero() {
		t.Error("what is no longer remembered must count as recent as the oldest remembered")
	}
	inos, _ := l.repliedSince(time.Now().Add(-time.Minute))
	if len(inos) != recentMax || !inos[100] {
		t.Errorf("%d answers remembered", len(inos))
	}
}

func TestRegistryTimeouts(t *testing.T) { synctest.Test(t, testRegistryTimeouts) }

func testRegistryTimeouts(t *testing.T) {
	l := NewRegistry()
	mark := l.Begin()
	if got := l.NameTimeout(mark, 1, "a", time.Hour, true); got != NameTimeoutMin {
		t.Errorf("the timeout of the first name is %v, want %v", got, NameTimeoutMin)
	}
	l.dirs[1].usedSince = time.Now().Add(-time.Hour)
	if got := l.NameTimeout(mark, 1, "a", time.Hour, true); got != nameTimeoutMax {
		t.Errorf("the timeout of a name is %v, want at most %v", got, nameTimeoutMax)
	}
	if got := l.NameTimeout(mark, 1, "a", time.Millisecond, true); got != time.Millisecond {
		t.Errorf("a lease of a millisecond gives a timeout of %v", got)
	}
	l.NameTimeout(mark, 1, "a", time.Hour, true)
	if l.NameTimeout(mark, 1, "a", -1, true) != 0 {
		t.Error("a timeout although the lease is over")
	}
	got := l.Take(1)
	if len(got.Names) != 1 || time.Until(got.until) < nameTimeoutMax/2 || got.lastLookup.IsZero() {
		t.Errorf("%+v", got)
	}
	mark = l.Begin()
	if l.NameTimeout(mark, 1, "a", time.Hour, false) != 0 {
		t.Error("a name of a directory shared a moment ago is handed out with a timeout")
	}
	if l.NameTimeout(mark, 2, "a", time.Hour, false) == 0 {
		t.Error("a name of another directory is not")
	}
	l.Sweep(time.Now().Add(nameTimeoutMax + ArrivalSlack + max(sharedQuiet, LossMemory)))
	if l.count != 0 || len(l.dirs) != 0 {
		t.Errorf("after everything ran out: %d names, %d directories", l.count, len(l.dirs))
	}
	if l.Take(1); l.NameTimeout(l.Begin(), 1, "a", time.Hour, false) != 0 {
		t.Error("a revoke of a directory without names does not count as sharing")
	}
	l.stalled(1)
	if d := l.dirs[1]; time.Until(d.quietUntil) < stalledQuiet/2 {
		t.Errorf("quiet for %v after a stalled revoke", time.Until(d.quietUntil))
	}
}

func TestRegistryBound(t *testing.T) {
	l := NewRegistry()
	l.count = namesMax
	mark := l.Begin()
	if l.NameTimeout(mark, 1, "a", time.Second, false) != 0 {
		t.Error("a name beyond the bound is handed out with a timeout")
	}
	l.count = namesMax - 1
	if l.NameTimeout(mark, 1, "a", time.Second, false) == 0 || l.NameTimeout(mark, 1, "a", time.Second, false) == 0 || l.NameTimeout(mark, 1, "b", time.Second, false) != 0 {
		t.Error("the bound is not on names")
	}
}

func BenchmarkRequest(b *testing.B) {
	l := NewRegistry()
	for b.Loop() {
		mark := l.Begin()
		l.AttrTimeout(mark, 5, time.Second)
		l.NameTimeout(mark, 1, "a", time.Second, true)
		l.End(mark)
	}
}

// TestRetryIsNotRefused: a program would see the failure of a retried READ. So the retry is served, even if it takes long and
// the inode is dropped meanwhile.
func TestRetryIsNotRefused(t *testing.T) {
	l := NewRegistry()
	drops := func() (mark Mark) {
		mark = l.Begin()
		l.drop(5)
		return mark
	}
	began := time.Now()
	if !l.RefuseShortRead(Read{Mark: drops(), Ino: 5, Since: began, IsOnePage: true}) {
		t.Fatal("something was dropped since the question, and it is not asked again")
	}
	l.refused[5] = began.Add(-time.Second)
	l.Sweep(began)
	if l.RefuseShortRead(Read{Mark: drops(), Ino: 5, Since: began.Add(-950 * time.Millisecond), IsOnePage: true}) {
		t.Error("what was asked 50 ms after such an answer is to be asked again, as its answer took a second")
	}
	if !l.RefuseShortRead(Read{Mark: drops(), Ino: 5, Since: began, IsOnePage: true}) {
		t.Error("what was asked a second after such an answer is not to be asked again")
	}
	if !l.RefuseShortRead(Read{Mark: drops(), Ino: 5, Since: time.Now(), IsOnePage: false}) {
		t.Error("a READ of several pages counts as a retry, although only a readahead is that long")
	}
}
