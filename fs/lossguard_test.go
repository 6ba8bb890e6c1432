package fs

import (
	"reflect"
	"syscall"
	"testing"

	"dfs/internal/vocab/away"
)

func TestServerWithoutAbsenceOnlyReportsALoss(t *testing.T) {
	w := newWorld(t, 1<<10)
	m := w.mount(Options{})
	_, h := m.create(RootIno, "f")
	m.must(m.SyncAll(ctx))
	m.store.Hold(true)
	m.write(h, "lost", 0)
	if dirty := m.Rescuer().DirtyFiles(); dirty.Count != 0 {
		t.Errorf("the guard follows %+v", dirty)
	}

	m.store.Fence()
	m.clerk.End(nil)
	w.attach(m)
	if state := m.Rescuer().RescueState(); !reflect.DeepEqual(state, away.RescueState{}) || m.guard.interlock() != nil {
		t.Errorf("the rescuer has got something: %+v", state)
	}
	want(t, "fsync", m.Fsync(ctx, h, false), syscall.EIO)
	m.write(h, "again", 0)
}
