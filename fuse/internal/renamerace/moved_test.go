package renamerace

import (
	"testing"
	"testing/synctest"
	"time"

	"dfs/fuse/internal/dcache"
)

// mover plays the LOOKUPs of one task, which all find the same inode. Every name but the last one has lost it.
type mover struct {
	*Tracker
	t        *testing.T
	cache    *dcache.Cache
	pid      uint32
	unique   uint64
	isDir    bool
	isLinked bool // the earlier names still lead to the inode
}

func newMover(t *testing.T, pid uint32, kind Kind) *mover {
	registry := dcache.NewRegistry()
	tr := NewTracker(registry, renamingTo("x", kind))
	return &mover{Tracker: tr, t: t, pid: pid, cache: dcache.New(registry, deafKernel{}, tr, func(uint64) bool { return false })}
}

// look looks up x in a directory.
func (m *mover) look(dir uint64, want Verdict) {
	m.t.Helper()
	m.unique++
	l := leaseless(inDir(dir, "x"))
	l.Unique, l.IsDir = m.unique, m.isDir
	got := m.Judge(m.pid, l)
	if got == Reply {
		got = m.JudgeMove(m.pid, l, func(dcache.Name) bool { return !m.isLinked })
	}
	if got != want {
		m.t.Errorf("LOOKUP %d: verdict %d, want %d", m.unique, got, want)
	}
}

// cacheName lets the kernel cache x in a directory.
func (m *mover) cacheName(dir uint64) {
	m.cache.NameTimeout(m.cache.Begin(), dir, "x", time.Hour, true)
	m.cache.Named(inDir(dir, "x"), 5)
}

func TestEqualNames(t *testing.T) {
	for name, story := range map[string]func(*mover){
		"the new name is hidden, also when it is looked up again": func(m *mover) {
			m.look(2, Hide)
			m.look(2, Hide)
			if m.EndCall(m.pid, inDir(2, "x")) != 5 {
				m.t.Error("the hidden inode is not returned at the end of the call")
			}
		},
		"a directory is not hidden": func(m *mover) { m.isDir = true; m.look(2, Restart) },
		"two links are left alone":  func(m *mover) { m.isLinked = true; m.look(2, Reply) },
	} {
		t.Run(name, func(t *testing.T) {
			m := newMover(t, 7, SameNameFirst)
			m.look(1, Restart)
			m.look(1, Reply)
			story(m)
		})
	}
}

// TestEqualNamesAfterAnotherCall: the task may have found the file in an earlier call, and be looking up the old name.
func TestEqualNamesAfterAnotherCall(t *testing.T) {
	m := newMover(t, 7, None)
	m.look(1, Reply)
	m.classify = renamingTo("x", SameNameFirst)
	m.look(2, Restart)
	m.look(2, Restart)
	m.look(2, Reply)
}

// TestUnseenCaller: ESTALE comes once, and only if a rename may hold the old name. mkdir and link would return it.
func TestUnseenCaller(t *testing.T) {
	for name, c := range map[string]struct {
		before func(*mover)
		want   Verdict
	}{
		"looked up":            {func(m *mover) { m.look(1, Reply) }, Restart},
		"looked up long ago":   {func(m *mover) { m.look(1, Reply); time.Sleep(2 * unseenMemory) }, Reply},
		"another link":         {func(m *mover) { m.look(1, Reply); m.isLinked = true }, Reply},
		"a call that is known": {func(m *mover) { m.look(1, Reply); m.classify = renamingTo("x", None) }, Reply},
		"renamed by another task here": {func(m *mover) {
			m.look(1, Reply)
			time.Sleep(time.Millisecond)
			m.EndCall(8, inDir(2, "x"))
		}, Reply},
		"unlinked by another task here": {func(m *mover) {
			m.look(1, Reply)
			time.Sleep(time.Millisecond)
			m.EndCall(8, inDir(1, "x"))
		}, Reply},
		"cached and revoked":     {func(m *mover) { m.cacheName(1); m.cache.Take(1) }, Restart},
		"cached and expired":     {func(m *mover) { m.cacheName(1); m.cache.DropNames(1) }, Reply},
		"cached and not revoked": {func(m *mover) { m.cacheName(1) }, Reply},
		"cached long ago":        {func(m *mover) { m.cacheName(1); time.Sleep(2 * unseenMemory); m.cache.Take(1) }, Reply},
		"cached, renamed here and revoked": {func(m *mover) {
			m.cacheName(3)
			m.cache.BeginMove(inDir(3, "x"), inDir(1, "x"), false)
			m.cache.Renamed(inDir(3, "x"), inDir(1, "x"))
			m.cache.Take(1)
		}, Restart},
		"cached and renamed here to the new name": {func(m *mover) {
			m.cacheName(1)
			m.cache.BeginMove(inDir(1, "x"), inDir(2, "x"), false)
			m.cache.Renamed(inDir(1, "x"), inDir(2, "x"))
			m.cache.Take(1)
		}, Reply},
	} {
		t.Run(name, func(t *testing.T) {
			for _, pid := range []uint32{0, 1 << 30} {
				synctest.Test(t, func(t *testing.T) {
					m := newMover(t, pid, Unknown)
					c.before(m)
					m.look(2, c.want)
					m.look(2, Reply)
					time.Sleep(time.Second) // virtual time, for the repeated expiries
				})
			}
		})
	}
}

// The new name leads to a directory that the kernel had cached under a third name. A second ESTALE would reach the program.
func TestAMovedTargetRestartsARenameOnce(t *testing.T) {
	m := newMover(t, 7, Move)
	m.isDir = true
	m.cacheName(3)
	m.cache.Take(3)
	m.look(2, Restart)
	m.unique++
	source := leaseless(inDir(2, "source"))
	source.Unique, source.Ino = m.unique, 6
	if got := m.Judge(m.pid, source); got != Reply {
		t.Errorf("the old name's verdict is %d", got)
	}
	m.look(2, Reply)
}
