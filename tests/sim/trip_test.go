package sim

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"dfs/fs"
	"dfs/internal/vocab/away"
)

// The limits that a trip checks.
const (
	rivalWaitMax       = 100 * time.Millisecond // from the end of the absent mount's lease
	rivalRoundTripsMax = 60                     // that a far rival may need beyond that, for its own work
	returnMax          = 2 * time.Second        // from the link's return to the first synced write
)

// trip is one gap of a laptop with dirty data and a file lock. Nothing else goes wrong, so a trip can demand more than
// the seeds with a hundred faults can.
type trip struct {
	gap         time.Duration
	skipped     time.Duration // further time that passes on the laptop's boot clock alone
	sleeps      bool
	flaps       bool // it comes and goes throughout the gap
	isDelegated bool // the laptop grants its file lock itself

	// The rival does these in turn.
	rivalAfter   time.Duration
	meetsReturn  bool // it begins as the laptop returns, and not after rivalAfter
	writesShared bool // a file that the laptop has only read
	meddles      meddling
	takesLock    bool // and releases it again

	snapshots bool // the operator takes a snapshot in the gap
	upset     upset
}

func (t trip) hasFence() bool { return t.meddles != "" || t.takesLock }
func (t trip) hasRival() bool { return t.hasFence() || t.writesShared }

// journey is a laptop's trips, and the mount that stays at home.
type journey struct {
	w             *world
	rng           *rand.Rand
	laptop, rival *task
	locked        *lockedFile
}

// The registers of a journey are in different files.
func (j *journey) dirtyRegister() register  { return j.w.space.regs[0] }
func (j *journey) sharedRegister() register { return j.w.space.regs[1] }

func (j *journey) newRand() *rand.Rand { return rand.New(rand.NewPCG(j.w.seed, j.rng.Uint64())) }

func (j *journey) upTo(d time.Duration) time.Duration { return time.Duration(j.rng.Int64N(int64(d))) }

// travel is a run that consists of trips.
func (w *world) travel(trips []trip) {
	defer w.shutDown()
	if !w.startNodes() {
		return
	}
	// The first mount makes the registers, and would ask for their exclusive locks even to read them.
	rival, laptop := w.newMount("m0"), w.newMount("m1")
	rival.mayBeAbsent = w.seed%3 != 0
	laptop.mayBeAbsent = true
	w.startMount(laptop)
	w.startMount(rival)
	if !w.begin() {
		return
	}
	j := &journey{w: w, rng: rand.New(rand.NewPCG(w.seed, 6))}
	j.laptop = &task{w: w, m: laptop, rng: j.newRand()}
	j.rival = &task{w: w, m: rival, rng: j.newRand()}
	w.await("the first files", rival, j.makeFiles)
	stopWatching := w.startWatching()
	for i, t := range trips {
		if w.ok() {
			w.note("trip %d: %+v", i, t)
			j.run(t, &folder{w: w, m: laptop, name: fmt.Sprint("trip", i), bytesMax: w.documentBytesMax()})
		}
	}
	w.lastLook()
	stopWatching()
	w.comeToRest()
}

func (w *world) documentBytesMax() int {
	if w.pool != nil {
		return streamBytesMax / 3
	}
	return 2 * smallBytes
}

// stampName is the file of the first write after a return.
const stampName = "stamp"

func (j *journey) makeFiles(c client) (err error) {
	j.locked = &lockedFile{name: "locked"}
	for _, name := range []string{j.locked.name, stampName} {
		if err := c.writeFile(fs.RootIno, name, osync, j.w.newContent(j.rng, smallBytes)); err != nil {
			return err
		}
	}
	if j.locked.ino, err = c.lookup(fs.RootIno, j.locked.name); err != nil {
		return err
	}
	j.w.locks.files = append(j.w.locks.files, j.locked)
	if j.w.pool != nil { // the checks at rest want data in the pool
		return c.writeFile(fs.RootIno, "pooled", osync, make([]byte, streamBytesMax))
	}
	return nil
}

// tripState is what a trip has done so far.
type tripState struct {
	trip
	folder *folder
	chores *chores
	hold   *fileHold
	term   uint64
	errors int // world.errors before it
	left   time.Time

	hasLostStamp bool
}

func (j *journey) run(t trip, f *folder) {
	s := &tripState{trip: t, folder: f}
	j.w.await("the start of a trip", j.laptop.m, func(c client) error { return j.prepare(c, s) })
	if !j.w.ok() {
		return
	}
	end := make(chan struct{})
	var programs, others sync.WaitGroup
	s.left = time.Now()
	j.laptop.m.leave(t.sleeps)
	j.laptop.m.skip.Add(int64(t.skipped))
	j.w.fault(gapKind(t.sleeps), "%s for %v", j.laptop.m.name, t.gap)
	j.work(s, &programs, end)
	if !t.meetsReturn {
		rng := j.newRand()
		others.Go(func() { j.stayHome(s, rng) })
	}
	if t.snapshots {
		delay := j.upTo(min(t.gap, 2*lease))
		others.Go(func() { j.takeSnapshot(s, delay) })
	}
	j.startUpset(s, &others)
	j.stayAway(s)
	j.comeBack(s)
	j.laptop.on(func(c client, _ int) { s.chores.finish(c) })
	close(end)
	others.Wait()
	j.w.join(&programs)
	j.judge(s)
}

// prepare leaves the laptop with durable documents, dirty ones, a shared lock and a file lock.
func (j *journey) prepare(c client, s *tripState) (err error) {
	f := s.folder
	if s.chores, err = j.w.newChores(j.rivalClient(), j.rng, f.name); err != nil {
		return err
	}
	if _, err := c.directory(fs.RootIno, f.name); err != nil {
		return err
	}
	rival, _ := j.rival.m.client()
	if _, err := rival.GetAttr(rival.process, nobody, fs.RootIno); err != nil { // the laptop keeps the root shared
		return err
	}
	j.rival.on(func(c client, owner int) { j.rival.write(c.process, c.FileServer, owner, j.sharedRegister()) })
	j.readShared(j.laptop)
	if err := j.lock(c, s); err != nil {
		return err
	}
	for range 6 {
		if err := f.save(c, j.rng); err != nil {
			return err
		}
	}
	time.Sleep(j.upTo(2 * time.Second))
	if err := f.settle(c); err != nil {
		return err
	}
	j.laptop.on(func(c client, owner int) { j.laptop.write(c.process, c.FileServer, owner, j.dirtyRegister()) })
	j.laptop.closeKept() // an open file that loses a change fails the locked descriptors of its directory
	// The fsync of that write may still have reported a loss of the trip before.
	s.term, s.errors = j.w.term(), j.w.errorCount()
	if err := s.chores.begin(c); err != nil {
		return err
	}
	for range 4 {
		if err := f.save(c, j.rng); err != nil {
			return err
		}
	}
	return nil
}

func (t *task) closeKept() {
	if t.kept.s != nil {
		t.release(t.kept.s, t.kept.h)
	}
	t.kept = written{}
}

// on calls do with the task's process, which no trip kills.
func (t *task) on(do func(c client, owner int)) {
	c, _ := t.m.client()
	do(c, t.m.owner(c.life))
}

func (j *journey) readShared(t *task) {
	t.on(func(c client, owner int) {
		t.readWith(c.process, c.FileServer, owner, j.sharedRegister(), syscall.O_RDONLY)
	})
}

// newHold opens the locked file.
func (j *journey) newHold(m *mount, c client) (h *fileHold, err error) {
	lock := fs.FileLock{Owner: j.w.number(), End: math.MaxInt64, Type: fs.LockWrite}
	h = &fileHold{FileLock: lock, m: m, process: c.process, clerk: c.Clerk()}
	ino, err := c.lookup(fs.RootIno, j.locked.name)
	if err != nil {
		return nil, err
	}
	h.handle, _, err = c.Open(c.process, kernel, ino, rdwr)
	return h, err
}

func (j *journey) release(c client, h *fileHold) {
	j.w.locks.forget(j.locked, h)
	_ = c.Release(c.process, h.handle)
}

func (j *journey) lock(c client, s *tripState) (err error) {
	if s.hold, err = j.newHold(j.laptop.m, c); err != nil {
		return err
	}
	for i := 0; s.isDelegated && i < 40; i++ {
		if err := c.SetLock(c.process, s.hold.handle, s.hold.FileLock, true); err != nil {
			return err
		}
	}
	if !j.w.locks.acquire(c.process, c.FileServer, s.hold.handle, j.locked, s.hold, true) {
		return fmt.Errorf("the laptop does not get its file lock")
	}
	return nil
}

// work lets the laptop's programs go on until end is closed.
func (j *journey) work(s *tripState, programs *sync.WaitGroup, end <-chan struct{}) {
	pause := 500 * time.Millisecond
	if s.flaps {
		pause = max(2*time.Second, s.gap/200)
	}
	read := func(client, *rand.Rand) error {
		j.readShared(j.laptop)
		return nil
	}
	for _, step := range []func(client, *rand.Rand) error{s.folder.save, read} {
		rng := j.newRand()
		programs.Go(func() { j.laptop.m.repeat(rng, pause, end, step) })
	}
}

func (j *journey) stayAway(s *tripState) {
	m, back := j.laptop.m, s.left.Add(s.gap)
	for s.flaps && time.Until(back) > 2*quorumWait {
		time.Sleep(j.upTo(quorumWait + lease))
		m.comeBack()
		time.Sleep(j.upTo(pick(j.rng, []time.Duration{10 * time.Millisecond, time.Second, lease})))
		m.leave(s.sleeps)
		j.w.count(cameAndWent)
	}
	time.Sleep(time.Until(back))
}

// comeBack ends the gap, and writes.
func (j *journey) comeBack(s *tripState) {
	if s.meetsReturn {
		j.meetReturn(s)
		return
	}
	j.laptop.m.comeBack()
	j.w.note("%s is back", j.laptop.m.name)
	began := time.Now()
	c, _ := j.laptop.m.client()
	err := j.writeStamp(c)
	s.hasLostStamp = err != nil
	if took := time.Since(began); j.isCalm(s) && !s.flaps && (err != nil || took > returnMax) {
		j.w.fail("the first synced write ends %v after the link's return: %v", took, err)
	}
}

func (j *journey) writeStamp(c client) error {
	return c.writeFile(fs.RootIno, stampName, osync, twice(j.w.number()))
}

// stayHome is the rival's part. It is repeated while the laptop comes and goes.
func (j *journey) stayHome(s *tripState, rng *rand.Rand) {
	time.Sleep(s.rivalAfter)
	deadline := s.left.Add(max(lease, s.rivalAfter) + rivalWaitMax + rivalRoundTripsMax*j.rival.m.roundTrip())
	err := j.compete(s, rng)
	isLaptopAway := !s.flaps && deadline.Before(s.left.Add(s.gap))
	if j.isCalm(s) && isLaptopAway && s.hasRival() {
		j.w.count(rivalTimed)
		if late := time.Since(deadline); err != nil || late > 0 {
			j.w.fail("the rival of an absent mount ends %v after its deadline: %v", late, err)
		}
	}
	for s.flaps && time.Since(s.left) < s.gap-2*quorumWait {
		time.Sleep(time.Duration(rng.Int64N(int64(2 * quorumWait))))
		if s.meddles != "" {
			_ = s.folder.meddle(j.rivalClient(), rng, pick(rng, meddlings)) // the laptop may be in the way
		}
	}
}

func (j *journey) rivalClient() client {
	c, _ := j.rival.m.client()
	return c
}

func (j *journey) compete(s *tripState, rng *rand.Rand) error {
	c := j.rivalClient()
	if s.writesShared {
		j.rival.write(c.process, c.FileServer, j.rival.m.owner(c.life), j.sharedRegister())
	}
	if s.meddles != "" {
		j.rival.read(c.process, c.FileServer, j.rival.m.owner(c.life), j.dirtyRegister())
		if err := s.folder.meddle(c, rng, s.meddles); err != nil {
			return err
		}
	}
	if s.takesLock && !j.rivalGetsLock(2*lease) {
		return fmt.Errorf("the file lock is not granted")
	}
	return nil
}

// rivalGetsLock waits for the laptop's file lock, and releases it again.
func (j *journey) rivalGetsLock(wait time.Duration) bool {
	c := j.rivalClient()
	h, err := j.newHold(j.rival.m, c)
	if err != nil {
		return false
	}
	defer j.release(c, h)
	ctx, cancel := context.WithTimeout(c.process, wait)
	defer cancel()
	return j.w.locks.acquire(ctx, c.FileServer, h.handle, j.locked, h, true)
}

// isCalm reports whether the cluster has kept its leader so far.
func (j *journey) isCalm(s *tripState) bool { return s.upset == "" && j.w.term() == s.term }

// judge checks the outcome of a trip, and removes its files.
func (j *journey) judge(s *tripState) {
	w := j.w
	isShort := !s.flaps && s.gap <= quorumWait-returnMax
	if failed := w.errorCount() - s.errors; failed > 0 && isShort && j.isCalm(s) && !s.hasRival() {
		w.fail("%d calls have failed in a gap of %v without a rival", failed, s.gap)
	}
	w.await("the laptop's session", j.laptop.m, s.folder.settle)
	if s.hasLostStamp { // or the next trip's write gets the report of that loss, as with seed 1000000005
		w.await("the report of the lost stamp", j.laptop.m, j.writeStamp)
	}
	w.await("the rival's session", j.rival.m, client.makeDurable)
	j.readShared(j.laptop)
	j.judgeLock(s)
	entries := s.folder.checkPromise(j.rival.m)
	w.await("the files of the chores", j.rival.m, func(c client) error { return s.chores.check(c, entries) })
	isRescued := func(e entry) bool { return strings.HasPrefix(e.path, away.RescueFolder+"/") }
	i := slices.IndexFunc(entries, func(e entry) bool { return isRescued(e) && !e.isDir })
	if i >= 0 && j.isCalm(s) && !s.hasFence() {
		w.fail("%s was rescued, although nobody needed an exclusive lock of the laptop", entries[i].path)
	}
	j.countOutcome(s, i >= 0)
	for _, e := range entries {
		if isRescued(e) || strings.HasPrefix(e.path, s.folder.name) {
			w.await("the removal of "+e.path, j.rival.m, func(c client) error { return c.remove(e) })
		}
	}
	w.await("the removals", j.rival.m, func(c client) error { return c.SyncAll(c.process) })
}

// judgeLock checks that the file lock has gone on if nobody wanted it, and that it then keeps the rival out.
func (j *journey) judgeLock(s *tripState) {
	c, _ := j.laptop.m.client()
	defer j.release(c, s.hold)
	switch goesOn := j.w.locks.goesOn(s.hold); {
	case goesOn && j.rivalGetsLock(100*time.Millisecond):
		j.w.fail("the laptop goes on with a file lock that the rival gets too")
	case !goesOn && j.isCalm(s) && !s.takesLock:
		j.w.fail("the laptop has lost a file lock that nobody wanted")
	}
}

func (j *journey) countOutcome(s *tripState, hasRescued bool) {
	c, _ := j.laptop.m.client()
	switch {
	case c.Clerk() == s.hold.clerk && s.meetsReturn:
		j.w.count(returnWon)
	case c.Clerk() == s.hold.clerk:
		j.w.count(sessionWentOn)
	case s.meetsReturn:
		j.w.count(returnLost)
	case hasRescued:
		j.w.count(sessionFenced)
	case j.isCalm(s) && !s.hasFence():
		j.w.count(sessionLapsed)
	}
}

// term returns 0 while no node leads.
func (w *world) term() uint64 {
	if _, r := w.leader(); r != nil {
		return r.Leadership().Term
	}
	return 0
}

func (w *world) errorCount() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.errors
}
