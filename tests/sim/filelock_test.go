package sim

import (
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"dfs/fileserver"
	"dfs/fs"
	"dfs/lockserver"
)

// fileLocks is the workload of fcntl and flock locks, and its checker. Each mount locks one file so often that it gets
// the file's delegation. Now and then it locks another mount's file, which recalls that delegation.
type fileLocks struct {
	w     *world
	files []*lockedFile // by mount

	mu     sync.Mutex // also guards the files' fields
	counts fileLockCounts
}

type lockedFile struct {
	file
	holds    []*fileHold
	delegate *mount // made the last grant by itself; nil if the leader made that grant
}

// fileHold is a lock from the return of its request to the start of its release.
type fileHold struct {
	fs.FileLock
	m       *mount
	process context.Context
	clerk   lockserver.Clerk // that got it

	server *fileserver.FileServer
	handle fs.Handle
	ino    fs.Ino
	rival  *fileHold // had a valid lock that conflicts with this one; guarded by fileLocks.mu
}

// valid reports whether the program may rely on the lock.
func (h *fileHold) valid() bool {
	return h.process.Err() == nil && (h.clerk.LeaseLeft() > 0 || h.isReclaimed())
}

// isReclaimed reports whether a later session holds the lock, and has a lease.
func (h *fileHold) isReclaimed() bool {
	c := h.server.Clerk()
	return c != h.clerk && c.LeaseLeft() > 0 && c.HoldsFileLock(lockserver.LockID(h.ino), h.Owner, h.Flock)
}

func (h *fileHold) conflicts(o *fileHold) bool {
	return h.Flock == o.Flock && (h.Flock || h.Start <= o.End && o.Start <= h.End) &&
		(h.Type == fs.LockWrite || o.Type == fs.LockWrite)
}

// fileLockCounts shows that the workload reaches delegations, and locks that outlast their session.
type fileLockCounts struct{ Granted, Delegated, Recalls, Reclaimed, Contested int }

func (c *fileLockCounts) add(o fileLockCounts) {
	c.Granted += o.Granted
	c.Delegated += o.Delegated
	c.Recalls += o.Recalls
	c.Reclaimed += o.Reclaimed
	c.Contested += o.Contested
}

func (l *fileLocks) useFiles(sp *space) {
	for _, f := range []file{sp.regs[0].file, sp.appends[0], sp.appends[1]}[:len(l.w.mounts)] {
		l.files = append(l.files, &lockedFile{file: f})
	}
}

// run runs two programs on mount i until end is closed: one on the mount's own file, and a rarer one on any file.
func (l *fileLocks) run(i int, end <-chan struct{}) {
	program := func(stream int, pause time.Duration, files []*lockedFile, burst int) {
		rng := rand.New(rand.NewPCG(l.w.seed, uint64(stream+i)))
		for {
			select {
			case <-end:
				return
			case <-time.After(time.Duration(1 + rng.Int64N(int64(pause)))):
			}
			l.visit(rng, l.w.mounts[i], files[rng.IntN(len(files))], burst)
		}
	}
	var programs sync.WaitGroup
	programs.Go(func() { program(3000, 100*time.Millisecond, l.files[i:i+1], 6) })
	programs.Go(func() { program(3100, 6*time.Second, l.files, 1) })
	programs.Wait()
}

// visit opens f and takes burst locks in turn. It keeps the last one for a while, and releases that one by a close.
func (l *fileLocks) visit(rng *rand.Rand, m *mount, f *lockedFile, burst int) {
	m.runs()
	s, _, process := m.now()
	if s == nil {
		return
	}
	handle, _, err := s.Open(process, kernel, f.ino, rdwr)
	if err != nil {
		return
	}
	defer func() { _ = s.Release(process, handle) }()
	ctx, cancel := context.WithTimeout(process, time.Duration(1+rng.Int64N(int64(8*time.Second))))
	defer cancel()
	owner := rng.Uint64()
	for left := burst - 1; left >= 0; left-- {
		h := &fileHold{FileLock: randomLock(rng, owner), m: m, process: process, clerk: s.Clerk()}
		if !l.acquire(ctx, s, handle, f, h, rng.IntN(2) == 0) {
			return
		}
		if left == 0 {
			time.Sleep(time.Duration(rng.Int64N(int64(700 * time.Millisecond))))
			m.awaitReturn()
		}
		m.runs()
		if h.clerk.LeaseLeft() <= 0 {
			l.goesOn(h)
		}
		l.forget(f, h)
		if h.Type = fs.LockUnlock; left > 0 && s.SetLock(ctx, handle, h.FileLock, false) != nil {
			return
		}
	}
}

// randomLock returns a lock that conflicts with about half of the others.
func randomLock(rng *rand.Rand, owner uint64) fs.FileLock {
	lock := fs.FileLock{Owner: owner, Start: rng.Uint64N(4), Type: fs.LockWrite, Flock: rng.IntN(6) == 0}
	lock.End = lock.Start + rng.Uint64N(6)
	if rng.IntN(4) == 0 {
		lock.Type = fs.LockRead
	}
	return lock
}

// acquire requests h, and records a grant. Every message takes virtual time, so a grant that takes none is delegated.
func (l *fileLocks) acquire(ctx context.Context, s *fileserver.FileServer, handle fs.Handle, f *lockedFile, h *fileHold,
	wait bool) bool {
	l.mu.Lock()
	if f.delegate != nil && f.delegate != h.m {
		l.counts.Recalls++
	}
	l.mu.Unlock()
	began := time.Now()
	h.server, h.handle, h.ino = s, handle, f.ino
	if s.SetLock(ctx, handle, h.FileLock, wait) != nil || s.Clerk() != h.clerk {
		return false
	}
	l.mu.Lock()
	f.holds, f.delegate = append(f.holds, h), nil
	l.counts.Granted++
	if time.Since(began) == 0 {
		f.delegate = h.m
		l.counts.Delegated++
	}
	l.mu.Unlock()
	l.checkExclusion()
	return true
}

// goesOn reports whether the descriptor of a lock still works. It must not once a rival has had the lock.
func (l *fileLocks) goesOn(h *fileHold) bool {
	l.mu.Lock()
	rival := h.rival
	l.mu.Unlock()
	_, err := h.server.Read(h.process, h.handle, make([]byte, 1), 0, fs.ReadOptions{})
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case err == nil && rival != nil:
		l.w.fail("%s goes on with the file lock %+v, although %s has had %+v",
			h.m.name, h.FileLock, rival.m.name, rival.FileLock)
	case rival != nil:
		l.counts.Contested++
	case err == nil && h.isReclaimed():
		l.counts.Reclaimed++
	}
	return err == nil
}

func (l *fileLocks) forget(f *lockedFile, h *fileHold) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f.holds = slices.DeleteFunc(f.holds, func(o *fileHold) bool { return o == h })
}

// checkExclusion fails if two valid locks conflict. It notes the rival of a lock that is not valid now.
func (l *fileLocks) checkExclusion() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, f := range l.files {
		for i, a := range f.holds {
			for _, b := range f.holds[:i] {
				if a.conflicts(b) && a.valid() && b.valid() && l.w.ok() {
					l.w.fail("file locks of %s conflict: %s has %+v, and %s has %+v",
						f.name, a.m.name, a.FileLock, b.m.name, b.FileLock)
				}
				a.noteRival(b)
				b.noteRival(a)
			}
		}
	}
}

func (h *fileHold) noteRival(o *fileHold) {
	if h.conflicts(o) && o.valid() {
		h.rival = o
	}
}

// checkAllFree fails if a lock or a delegation still blocks a mount after all programs have closed their files.
func (l *fileLocks) checkAllFree() {
	for _, m := range l.w.mounts {
		s, _, process := m.now()
		for _, f := range l.files {
			if s == nil || !l.w.ok() {
				break
			}
			if err := lockWhole(process, s, f.ino); err != nil {
				l.w.fail("%s cannot lock %s after the last close: %v", m.name, f.name, err)
			}
		}
	}
}

// lockWhole takes both kinds of lock on the whole file, and releases them.
func lockWhole(process context.Context, s *fileserver.FileServer, ino fs.Ino) error {
	ctx, cancel := context.WithTimeout(process, healBy)
	defer cancel()
	handle, _, err := s.Open(ctx, kernel, ino, rdwr)
	if err != nil {
		return err
	}
	defer func() { _ = s.Release(process, handle) }()
	lock := fs.FileLock{Owner: 2, End: math.MaxInt64, Type: fs.LockWrite}
	if err := s.SetLock(ctx, handle, lock, true); err != nil {
		return err
	}
	lock.Flock = true
	return s.SetLock(ctx, handle, lock, true)
}
