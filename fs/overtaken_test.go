package fs

import (
	"cmp"
	"context"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/lineage"
	"dfs/internal/vocab/away"
	"dfs/tests/support/fstest"
)

// app is a process that makes a kernel's requests on a laptop.
type app struct {
	l           *laptop
	process     *lineage.Process
	awaitCloses func()
}

func (a *app) ProcessOf(_, _ uint32) *lineage.Process { return a.process }
func (a *app) AwaitCloses(context.Context, uint64)    { a.awaitCloses() }

func (a *app) ctx() context.Context {
	return context.WithValue(ctx, lineage.RequestKey{}, &lineage.Request{Mount: a, Thread: a.process.PID})
}

// takeover is a laptop with the file work/f, and a rival.
type takeover struct {
	*laptop
	away  *fakeAway
	rival *mount
	dir   Ino
	apps  time.Duration
}

func playTakeover(t *testing.T, script func(*testing.T, *takeover)) {
	withLaptop(t, 1<<14, Options{}, func(t *testing.T, l *laptop) {
		s := &takeover{laptop: l, rival: l.w.mount(Options{}), away: &fakeAway{contact: make(chan struct{}), onReclaim: func() {}}}
		close(s.away.contact)
		s.dir = s.rival.mkdirAs(root, RootIno, "work", 0o755)
		s.rival.saveAs(root, s.dir, "f", "first")
		l.w.onClerk = func(c *fstest.Clerk) { c.Absence, s.away.clerk = s.away, c }
		s.dropout(func() {})
		script(t, s)
	})
}

// start returns a new program. All have the test's pid, as if it were reused.
func (s *takeover) start(parent *app) *app {
	s.apps++
	p := &lineage.Process{PID: uint32(os.Getpid()), Start: s.apps, Name: "app"}
	p.Program = p
	if parent != nil {
		p.Parent = parent.process
	}
	return &app{l: s.laptop, process: p, awaitCloses: func() {}}
}

func (s *takeover) fork(parent *app) *app {
	child := s.start(parent)
	child.process.Program = parent.process.Program
	return child
}

func (s *takeover) dropout(meanwhile func()) {
	s.leave()
	s.fence()
	meanwhile()
	s.resume(-1, 0)
}

func (s *takeover) rivalWrites() {
	s.rival.writeAt(s.rival.lookup(s.dir, "f").Attr.Ino, "rival", 0)
}

func (s *takeover) rivalReplaces() {
	s.rival.saveAs(root, s.dir, "f.new", "rival")
	s.must(s.rival.Rename(ctx, root, s.dir, "f.new", s.dir, "f", 0))
}

func (s *takeover) wantRivals() {
	s.t.Helper()
	if got := s.rival.contentsOf(s.rival.lookup(s.dir, "f").Attr.Ino); got != "rival" {
		s.t.Errorf("the file has %q", got)
	}
}

func (a *app) open(dir Ino, name string, flags uint32) (Handle, error) {
	_, h, _, err := a.l.Create(a.ctx(), kernelCaller, dir, name, 0o644, flags)
	return h, err
}

func (a *app) mustOpen(dir Ino, name string, flags uint32) Handle {
	h, err := a.open(dir, name, flags)
	a.l.must(err)
	return h
}

func (a *app) write(dir Ino, name string, flags uint32) error {
	h, err := a.open(dir, name, flags)
	if err != nil {
		return err
	}
	defer func() { a.l.must(a.l.Release(ctx, h)) }()
	_, err = a.l.Write(a.ctx(), h, []byte("app"), 0, WriteOptions{})
	return err
}

func (a *app) update(dir Ino) error  { return a.write(dir, "f", syscall.O_RDWR) }
func (a *app) rewrite(dir Ino) error { return a.write(dir, "f", syscall.O_RDWR|syscall.O_TRUNC) }
func (a *app) append(dir Ino) error  { return a.write(dir, "f", syscall.O_WRONLY|syscall.O_APPEND) }
func (a *app) remove(dir Ino) error  { return a.l.Unlink(a.ctx(), kernelCaller, dir, "f") }
func (a *app) moveAside(dir Ino) error {
	return a.l.Rename(a.ctx(), kernelCaller, dir, "f", dir, "f~", 0)
}

func (a *app) replace(dir Ino) error {
	if err := a.write(dir, "f.tmp", syscall.O_WRONLY|syscall.O_TRUNC); err != nil {
		return err
	}
	return a.l.Rename(a.ctx(), kernelCaller, dir, "f.tmp", dir, "f", 0)
}

func (a *app) replaceByUnnamed(dir Ino) error {
	e, h, _, err := a.l.Tmpfile(a.ctx(), kernelCaller, dir, 0o644, syscall.O_RDWR)
	a.l.must(err)
	_, err = a.l.Write(a.ctx(), h, []byte("app"), 0, WriteOptions{})
	a.l.must(err)
	_, err = a.l.Link(a.ctx(), kernelCaller, e.Attr.Ino, dir, "f.tmp")
	a.l.must(cmp.Or(err, a.l.Release(ctx, h)))
	return a.l.Rename(a.ctx(), kernelCaller, dir, "f.tmp", dir, "f", 0)
}

func (a *app) read(dir Ino, flags uint32) {
	_, err := a.l.Read(a.ctx(), a.mustOpen(dir, "f", flags), make([]byte, 9), 0, ReadOptions{})
	a.l.must(err)
}

// lock takes a lock on the file "lock" that a dropout keeps.
func (s *takeover) lock(a *app, l FileLock) Handle {
	h := a.mustOpen(s.dir, "lock", syscall.O_RDWR)
	s.must(s.SetLock(a.ctx(), h, l, false))
	for _, o := range s.handles.fileOwners() {
		s.away.held = append(s.away.held, away.FileLock{FileOwner: o})
	}
	return h
}

func (a *app) punch(dir Ino) error {
	return a.l.Allocate(a.ctx(), nil, a.mustOpen(dir, "f", syscall.O_WRONLY), 0, 3, fallocPunchHole|fallocKeepSize)
}

var destroyers = map[string]func(*app, Ino) error{"update": (*app).update, "rewrite": (*app).rewrite, "replace": (*app).replace,
	"remove": (*app).remove, "move aside": (*app).moveAside, "punch": (*app).punch}

func TestOvertakenProgramDestroysNothing(t *testing.T) {
	for saves, save := range map[string]func(*app, Ino) error{"updates": (*app).update, "rewrites": (*app).rewrite, "replaces": (*app).replace,
		"links": (*app).replaceByUnnamed} {
		for rivals, rival := range map[string]func(*takeover){"writes": (*takeover).rivalWrites, "replaces": (*takeover).rivalReplaces} {
			t.Run("it "+saves+", the rival "+rivals, func(t *testing.T) {
				playTakeover(t, func(t *testing.T, s *takeover) {
					old := s.start(nil)
					s.must(save(s.fork(old), s.dir))
					s.dropout(func() {})
					s.must(save(old, s.dir))
					s.dropout(func() { rival(s) })
					for name, destroy := range destroyers {
						want(t, name, destroy(s.fork(old), s.dir), syscall.EIO)
					}
					s.wantRivals()
					want(t, "a file elsewhere", old.replace(RootIno), 0)
					want(t, "a program that it starts", s.start(old).rewrite(s.dir), 0)
					s.dropout(func() {})
					want(t, "after that program and a fence", old.rewrite(s.dir), syscall.EIO)
					if refused := s.RefusedPrograms(); len(refused) != 1 {
						t.Errorf("status names %v", refused)
					}
				})
			})
		}
	}
}

func TestOnlyReadingLiftsARefusal(t *testing.T) {
	for name, test := range map[string]struct {
		save func(*app, Ino) error
		then func(*takeover, *app)
		want syscall.Errno
	}{
		"it opens to read":   {(*app).rewrite, func(s *takeover, a *app) { a.mustOpen(s.dir, "f", syscall.O_RDONLY) }, 0},
		"it opens to update": {(*app).rewrite, func(s *takeover, a *app) { a.mustOpen(s.dir, "f", syscall.O_RDWR) }, syscall.EIO},
		"it reads to update": {(*app).rewrite, func(s *takeover, a *app) { a.read(s.dir, syscall.O_RDWR) }, 0},
		"its command reads":  {(*app).rewrite, func(s *takeover, a *app) { s.start(a).read(s.dir, syscall.O_RDONLY) }, 0},
		"it is moved aside":  {(*app).rewrite, func(s *takeover, _ *app) { s.must(s.start(nil).moveAside(s.dir)) }, 0},
		"it reads before another fence": {(*app).rewrite, func(s *takeover, a *app) {
			a.read(s.dir, syscall.O_RDONLY)
			s.dropout(s.rivalWrites)
		}, syscall.EIO},
		"a stranger reads":    {(*app).rewrite, func(s *takeover, a *app) { s.start(nil).read(s.dir, syscall.O_RDONLY) }, syscall.EIO},
		"a database recovers": {(*app).update, func(s *takeover, a *app) { s.fork(a).read(s.dir, syscall.O_RDONLY) }, syscall.EIO},
	} {
		t.Run(name, func(t *testing.T) {
			playTakeover(t, func(t *testing.T, s *takeover) {
				a := s.start(nil)
				s.must(test.save(a, s.dir))
				s.dropout(s.rivalWrites)
				want(t, "before", a.rewrite(s.dir), syscall.EIO)
				test.then(s, a)
				want(t, "after", a.rewrite(s.dir), test.want)
				if isNamed := len(s.RefusedPrograms()) > 0; isNamed != (test.want != 0) {
					t.Errorf("status names %v", s.RefusedPrograms())
				}
			})
		})
	}
}

func TestOvertakenDatabaseChangesNoOtherFile(t *testing.T) {
	for name, isAfterReturn := range map[string]bool{"in the dropout": false, "after the return": true} {
		t.Run(name, func(t *testing.T) {
			playTakeover(t, func(t *testing.T, s *takeover) {
				s.rival.saveAs(root, RootIno, "f", "table")
				old := s.start(nil)
				s.must(old.update(s.dir))
				if isAfterReturn {
					s.dropout(func() {})
					s.rivalWrites()
					want(t, "the changed file", old.update(s.dir), syscall.EIO)
				} else {
					s.dropout(s.rivalWrites)
				}
				want(t, "a file that it has not written", old.update(RootIno), syscall.EIO)
				want(t, "an append", old.append(RootIno), syscall.EIO)
				want(t, "a new file beside the changed one", old.write(s.dir, "journal", syscall.O_RDWR), syscall.EIO)
			})
		})
	}
}

func TestProgramsThatWereNotOvertakenGoOn(t *testing.T) {
	for name, script := range map[string]func(*takeover, *app) error{
		"an appender": func(s *takeover, a *app) error {
			s.must(a.append(s.dir))
			s.dropout(s.rivalWrites)
			return a.append(s.dir)
		},
		"a user of file locks": func(s *takeover, a *app) error {
			h := a.mustOpen(s.dir, "lock", syscall.O_RDWR)
			s.must(s.SetLock(a.ctx(), h, awayLock, false))
			s.must(a.update(s.dir))
			s.must(s.Release(ctx, h))
			s.dropout(s.rivalWrites)
			return a.update(s.dir)
		},
		"a partner without a fence": func(s *takeover, a *app) error {
			s.must(a.update(s.dir))
			s.rivalWrites()
			return a.update(s.dir)
		},
		"a neighbour on the same mount": func(s *takeover, a *app) error {
			s.must(a.update(s.dir))
			s.must(s.start(nil).replace(s.dir))
			s.dropout(func() {})
			s.must(s.start(nil).update(s.dir))
			return a.update(s.dir)
		},
		"a file that another mount has removed": func(s *takeover, a *app) error {
			s.must(a.update(s.dir))
			s.dropout(func() { s.must(s.rival.Unlink(ctx, root, s.dir, "f")) })
			return a.update(s.dir)
		},
		"a change that it has read before the fence": func(s *takeover, a *app) error {
			s.must(a.update(s.dir))
			s.rivalReplaces()
			a.read(s.dir, syscall.O_RDONLY)
			s.dropout(func() {})
			return a.update(s.dir)
		},
		"a download into reserved space": func(s *takeover, a *app) error {
			h := a.mustOpen(s.dir, "f", syscall.O_WRONLY|syscall.O_TRUNC)
			s.must(s.Allocate(a.ctx(), nil, h, 0, 3, 0))
			_, err := s.Write(a.ctx(), h, []byte("app"), 0, WriteOptions{})
			s.must(cmp.Or(err, s.Release(ctx, h)))
			s.dropout(s.rivalReplaces)
			return a.write(s.dir, "next", syscall.O_WRONLY)
		},
		"a file with a second name": func(s *takeover, a *app) error {
			s.must(a.update(s.dir))
			_, err := s.Link(ctx, root, s.lookup(s.dir, "f").Attr.Ino, RootIno, "f")
			s.must(cmp.Or(err, a.update(RootIno)))
			s.dropout(func() {})
			return a.update(s.dir)
		},
		"a command of a database's client": func(s *takeover, a *app) error {
			s.lock(a, FileLock{Owner: 1, Start: 128, End: 128, Type: LockRead})
			s.away.isLost = true
			s.dropout(func() {})
			want(s.t, "the client's fork", s.fork(a).update(s.dir), syscall.EIO)
			return s.start(a).update(s.dir)
		},
		"undone changes": func(s *takeover, a *app) error {
			s.must(a.update(s.dir))
			s.leave()
			s.must(a.moveAside(s.dir))
			s.must(a.rewrite(s.dir))
			s.must(a.update(s.dir))
			s.fence()
			s.comeBack()
			return a.update(s.dir)
		},
	} {
		t.Run(name, func(t *testing.T) {
			playTakeover(t, func(t *testing.T, s *takeover) { want(t, name, script(s, s.start(nil)), 0) })
		})
	}
}

func TestUndoneChangeHidesNoRival(t *testing.T) {
	playTakeover(t, func(t *testing.T, s *takeover) {
		old := s.start(nil)
		s.must(old.update(s.dir))
		s.leave()
		s.must(old.update(s.dir))
		s.fence()
		s.rivalWrites()
		s.comeBack()
		want(t, "update", old.update(s.dir), syscall.EIO)
	})
}

func TestLostLockStopsAProcessUntilItCloses(t *testing.T) {
	playTakeover(t, func(t *testing.T, s *takeover) {
		holder := s.start(nil)
		job := s.start(s.start(holder))
		h := s.lock(holder, awayLock)
		stranger := s.start(nil)
		stranger.process.PID = 1
		want(t, "a request through the same descriptor", s.SetLock(stranger.ctx(), h, FileLock{Owner: 2, End: 9, Type: LockWrite}, false), syscall.EAGAIN)
		s.dropout(func() {})
		want(t, "with the reclaimed lock", job.rewrite(s.dir), 0)

		s.away.isLost = true
		waited := make(chan error)
		s.dropout(func() {
			s.rivalWrites()
			go func() { waited <- holder.remove(s.dir) }()
			synctest.Wait()
		})
		want(t, "a call that has waited for the session", <-waited, syscall.EIO)
		for name, destroy := range destroyers {
			want(t, name, destroy(job, s.dir), syscall.EIO)
		}
		s.wantRivals()
		want(t, "another process", s.start(nil).append(s.dir), 0)
		want(t, "a new file elsewhere", job.rewrite(RootIno), 0)
		want(t, "the same again", job.rewrite(RootIno), 0)
		s.rival.writeAt(s.rival.lookup(RootIno, "f").Attr.Ino, "rival", 0)
		want(t, "that file after the rival's change", job.rewrite(RootIno), syscall.EIO)
		holder.awaitCloses = func() { _ = s.Release(ctx, h) } // the kernel reports a close late
		want(t, "after the close", holder.remove(s.dir), 0)
	})
}

func TestGatewayTruncatesNoOtherVersion(t *testing.T) {
	playTakeover(t, func(t *testing.T, s *takeover) {
		smbd := s.start(nil)
		smbd.process.Name = "smbd"
		h := smbd.mustOpen(s.dir, "f", syscall.O_RDWR)
		_, err := s.Write(smbd.ctx(), h, []byte("app"), 0, WriteOptions{})
		s.must(err)
		s.dropout(s.rivalWrites)
		_, err = s.SetAttr(smbd.ctx(), kernelCaller, s.lookup(s.dir, "f").Attr.Ino, h, SetAttr{Size: new(uint64(0))})
		want(t, "ftruncate", err, syscall.EIO)
		want(t, "fallocate", s.Allocate(smbd.ctx(), nil, h, 0, 3, fallocPunchHole|fallocKeepSize), syscall.EIO)
		s.wantRivals()
		want(t, "another descriptor", smbd.update(s.dir), 0)
	})
}
