package repository

import (
	"os"
	"sync"
	"syscall"
	"testing"
	"time"

	"dfs/backup/target"
	"dfs/internal/base/errors"
	"dfs/tests/support/smalldisk"
	"dfs/tests/support/targettest"
	"dfs/tests/support/tier"
)

// together runs all cases at once. It is for cases that mostly wait, which t.Parallel would limit to the CPUs.
func together[Case any](t *testing.T, cases map[string]Case, run func(*testing.T, Case)) {
	var running sync.WaitGroup
	for name, c := range cases {
		running.Go(func() { t.Run(name, func(t *testing.T) { run(t, c) }) })
	}
	running.Wait()
}

// stage is a real server with the objects top and d/x, and the means to break it.
type stage struct {
	*testing.T
	server *targettest.Server
	disk   *faultyDisk
	proxy  *targettest.Proxy // only for S3
	to     target.Target
}

const stagedBytes = 2 << 20

func newStage(t *testing.T, kind string) stage {
	s := stage{T: t, disk: newFaultyDisk(t, smalldisk.New(t, "8m"))}
	s.server = servers[kind](t, s.disk.dir)
	if kind == "s3" {
		s.proxy = s.server.Proxy()
	}
	s.to = open(t, s.server, nil)
	must(t, s.to.Put(t.Context(), "top", []byte("top")))
	must(t, s.to.Put(t.Context(), "d/x", make([]byte, stagedBytes)))
	return s
}

// hasty returns the stage with a client that gives up sooner.
func (s stage) hasty(patience time.Duration) stage {
	s.to = open(s.T, s.server, func(o *target.Options) { o.Patience = patience })
	return s
}

// Patiences for a test that waits until a server counts as unreachable, and until an object counts as damaged.
const outagePatience, damagePatience = 6 * time.Second, 30 * time.Second

func (s stage) get(name string) error {
	_, err := s.to.Get(s.Context(), name, 0, stagedBytes)
	return err
}

func (s stage) list() error {
	_, err := s.to.List(s.Context(), "d")
	return err
}

func (s stage) put() error { return s.to.Put(s.Context(), "d/new", []byte("new")) }

func (s stage) wantEveryCall(kind errors.Kind, text string) {
	together(s.T, map[string]func() error{
		"Put": s.put, "List": s.list,
		"Get":    func() error { return s.get("d/x") },
		"Delete": func() error { return s.to.Delete(s.Context(), "d/x") },
	}, func(t *testing.T, call func() error) { wantError(t, call(), kind, text) })
}

// TestConformanceOfFailures requires the same kind of error from every target in the same state.
func TestConformanceOfFailures(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	states := map[string]func(stage){"absent": stage.absent, "gone": stage.gone, "bad block": stage.badBlock,
		"bad inode": stage.badInode, "full": stage.full, "denied": stage.denied, "unreachable": stage.unreachable}
	together(t, map[string]string{"directory": "directory", "sftp": "sftp", "s3": "s3"}, func(t *testing.T, kind string) {
		for name, check := range states {
			t.Run(name, func(t *testing.T) { check(newStage(t, kind)) })
		}
	})
}

func (s stage) absent() {
	for _, name := range []string{"absent", "d/absent", "absent/absent/x"} {
		wantError(s.T, s.get(name), errors.KindNotExist, "absent")
		must(s.T, s.to.Delete(s.Context(), name))
		wantList(s.T, s.to, name, "")
	}
}

func (s stage) gone() {
	must(s.T, os.RemoveAll(s.disk.dir+"/a b"))
	must(s.T, os.RemoveAll(s.disk.dir+"/bucket"))
	s.wantEveryCall(errors.KindNoDevice, "is gone")
	a, o := s.server.Options("a b/c")
	o.Create = false
	_, err := target.Open(s.Context(), a, o)
	wantError(s.T, err, errors.KindNotExist, "")
}

func (s stage) badBlock() {
	s = s.hasty(damagePatience)
	s.disk.set(diskFault{badBlock: "d/x"})
	wantError(s.T, s.get("d/x"), errors.KindCorrupt, "d/x")
	for offset, length := range map[int64]int64{0: badBlockStart, badBlockEnd: stagedBytes - badBlockEnd} {
		if got, err := s.to.Get(s.Context(), "d/x", offset, length); err != nil || int64(len(got)) != length {
			s.Errorf("the good range at %d: %d bytes, %v", offset, len(got), err)
		}
	}
	s.disk.set(diskFault{})
	must(s.T, s.get("d/x"))
}

func (s stage) badInode() {
	s = s.hasty(damagePatience)
	s.disk.set(diskFault{badInode: "d/x"})
	wantError(s.T, s.get("d/x"), errors.KindCorrupt, "d/x")
	must(s.T, s.get("top"))
}

func (s stage) full() {
	smalldisk.Fill(s.T, s.disk.dir)
	data := make([]byte, stagedBytes/4)
	wantError(s.T, s.to.Put(s.Context(), "d/y", data), errors.KindNoSpace, "is full")
	wantList(s.T, s.to, "d", "d/x:2097152")
	must(s.T, s.get("d/x"))
	must(s.T, s.to.Delete(s.Context(), "d/x"))
	must(s.T, s.to.Put(s.Context(), "d/y", data))
}

func (s stage) denied() {
	if s.proxy != nil {
		s.proxy.Answer(requests(""), targettest.S3Error(403, "AccessDenied", "denied by a policy"))
	}
	s.disk.set(diskFault{all: syscall.EACCES})
	s.wantEveryCall(errors.KindAccess, "denied")
}

func (s stage) unreachable() {
	s = s.hasty(outagePatience)
	if a, _ := s.server.Options(""); a.Remote() {
		s.server.SetDown(true)
	} else {
		s.disk.set(diskFault{all: syscall.EHOSTDOWN}) // as on a CIFS mount
	}
	s.wantEveryCall(errors.KindUnavailable, "cannot be reached")
}

// A link to a disk that is not mounted gives the error of a missing directory.
func TestDanglingDirectoryIsNotEmpty(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	together(t, map[string]string{"directory": "directory", "sftp": "sftp"}, func(t *testing.T, kind string) {
		s := newStage(t, kind).hasty(outagePatience)
		must(t, os.Symlink("unmounted", s.server.Dir+"/a b/c/link"))
		_, err := s.to.List(t.Context(), "link")
		wantError(t, err, errors.KindUnavailable, "cannot be listed")
	})
}
