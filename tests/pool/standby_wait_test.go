package pool

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"dfs/internal/base/chans"
	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// saveSynced gives a file its name as its content.
func saveSynced(m *harness.Mount, name string) error {
	if err := os.WriteFile(m.Path(name), []byte(name), 0o644); err != nil {
		return err
	}
	return harness.SyncPath(m.Path(name))
}

// syncingWriter saves files until one fails, or until it is stopped.
type syncingWriter struct {
	saved  atomic.Int64
	isOver atomic.Bool
	ended  chan struct{}
	err    error // valid once ended is closed
}

func (b standbyBox) startSyncingWriter() *syncingWriter {
	w, m := &syncingWriter{ended: make(chan struct{})}, b.mount
	go func() {
		defer close(w.ended)
		for !w.isOver.Load() {
			if w.err = saveSynced(m, fmt.Sprint("synced", w.saved.Load())); w.err != nil {
				return
			}
			w.saved.Add(1)
		}
	}()
	w.awaitMore(b.t)
	return w
}

func (w *syncingWriter) awaitMore(t *testing.T) {
	t.Helper()
	before := w.saved.Load()
	harness.Eventually(t, patience, "the writer to go on", func() bool {
		if chans.Closed(w.ended) {
			t.Fatal("the writer has failed: ", w.err)
		}
		return w.saved.Load() >= before+10
	})
}

// loseSSDAndPower kills the box under a writer, and adopts the standby. That must have each file that the writer has synced.
func (b standbyBox) loseSSDAndPower(w *syncingWriter) {
	b.t.Helper()
	for _, child := range b.children() {
		must(b.t, syscall.Kill(child, syscall.SIGKILL))
	}
	b.a.Kill()
	w.isOver.Store(true)
	b.mount.Kill()
	<-w.ended
	must(b.t, os.RemoveAll(b.a.Data))
	testcluster.RunProgram(b.t, harness.Binary(b.t), "node", "adopt", "--config", b.a.Config, "--disk", b.a.Disks[0].Dir)
	b.a.Start()
	b.WaitReady()
	b.mount = b.Mount()
	for n := range w.saved.Load() {
		name := fmt.Sprint("synced", n)
		if content, err := os.ReadFile(b.mount.Path(name)); string(content) != name {
			b.t.Fatalf("of %d synced files, %s has %q: %v", w.saved.Load(), name, content, err)
		}
	}
	b.Run("fsck")
}

func (b standbyBox) stopChild() (resume func()) {
	child := b.children()[0]
	must(b.t, syscall.Kill(child, syscall.SIGSTOP))
	return func() { must(b.t, syscall.Kill(child, syscall.SIGCONT)) }
}

func (b standbyBox) awaitLag(seconds uint64) {
	b.t.Helper()
	b.await("the status to show the lag", func(s report.Standby) bool {
		return s.State == report.StandbyFollowing && s.LagSeconds >= seconds
	})
}

func TestADeadSSDLosesNoSyncedFile(t *testing.T) {
	b := newStandbyBox(t, 700, 300)
	b.lineSays("status", "its standby has all synced changes")
	w := b.startSyncingWriter()
	b.CheckNoErrorLogged()
	b.stopChild()
	b.awaitLag(2)
	b.loseSSDAndPower(w)
}

func TestASilentStandbyReleasesTheWritersAndSendsAMessage(t *testing.T) {
	tier.Long(t)
	b := newStandbyBox(t, 700, 300, 300)
	var isTold atomic.Bool
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // a message that is cut short does not count
		if strings.Contains(string(body), "degraded") && strings.Contains(string(body), "standby") {
			isTold.Store(true)
		}
	}))
	defer hook.Close()
	b.Run("notify", "add", "--after", "25s", hook.URL)
	other := b.Mount()
	w := b.startSyncingWriter()

	resume, begun := b.stopChild(), time.Now()
	must(t, saveSynced(other, "from another mount")) // it needs a lock of the first one, which waits too
	if took := time.Since(begun); took < 25*time.Second {
		t.Errorf("a sync has waited only %v", took)
	}
	other.Unmount()
	w.awaitMore(t)
	b.lineFails("status --check", "degraded: the store's standby")
	harness.Eventually(t, patience, "a message", isTold.Load)

	resume()
	b.awaitOn(0)
	b.Run("status", "--wait-healthy")
	b.stopChild()
	b.awaitLag(2)
	b.loseSSDAndPower(w)
}

func TestFastCommitsDoNotWait(t *testing.T) {
	tier.Long(t)
	b := newStandbyBox(t, 800, 700)
	b.lineSays("pool set --fast-commits --dry-run", "nothing was changed")
	b.lineSays("status", "all synced changes")
	b.lineSays("pool set --fast-commits", "even those that fsync has confirmed")
	b.await("the setting", func(s report.Standby) bool { return s.FastCommits })
	resume := b.stopChild()
	b.writeSmall("note")
	b.awaitLag(1) // so it has not stopped yet
	resume()
	b.Run("pool", "set", "--standby", b.a.Disks[1].Dir) // it keeps the other setting
	b.awaitOn(1)
	b.lineSays("status --check --strict", "fast commits lose the last changes")

	b.Run("pool", "set", "--fast-commits=false")
	b.await("the wait", func(s report.Standby) bool { return !s.FastCommits && s.State == report.StandbyFollowing })
	b.awaitOn(1)
	b.awaitNoneOn(0)
	b.Run("pool", "set", "--store-is-mirrored")
	if p := b.PoolStatus(); p.Standby.FastCommits != (p.UnmirroredDrive == "") {
		t.Errorf("the store's only drive is %q, and the standby is %+v", p.UnmirroredDrive, p.Standby)
	}
}

func TestASecondBoxComesAndGoesUnderACommit(t *testing.T) {
	tier.Long(t)
	b := newStandbyBox(t, 700, 300)
	w := b.startSyncingWriter()
	second := b.Add("b")
	b.WaitVoter(second)
	b.awaitNoneOn(0)
	w.awaitMore(t)
	b.Run("node", "remove", "--force", "b")
	b.Forget(second)
	b.awaitOn(0)

	third := b.Add("c") // it leaves before the standby is removed
	b.WaitVoter(third)
	b.Run("node", "remove", "--force", "c")
	if len(b.standbysOn(0)) == 0 {
		b.awaitOn(0) // a slow machine has missed that time
	}
	b.Forget(third)
	b.loseSSDAndPower(w)
}
