package chain

import (
	"context"
	"testing"

	"dfs/backup/restore"
	"dfs/fs"
	"dfs/fs/fsck"
	"dfs/internal/vocab/quota"
	"dfs/wal"
)

// ledgerLog applies the quota events of a session's operations, as the state machine does.
type ledgerLog struct {
	wal.Log
	table quota.Table
}

func (l *ledgerLog) Commit(op *wal.Op) (wal.Gen, error) {
	l.table.Apply(1, op.Sections.Get(wal.SectionQuota))
	return l.Log.Commit(op)
}

func (*ledgerLog) Activate(context.Context) error { return nil }

func (*ledgerLog) Room(context.Context, uint64) (quota.Room, uint64, error) {
	return quota.Room{}, 0, nil
}

func (m *mount) limit(p string, files int64) {
	m.t.Helper()
	must(m.t, m.SetQuota(ctx, m.ino(p), quota.Amount{Files: files}))
}

func (m *mount) walk(p string) {
	m.t.Helper()
	must(m.t, m.WalkQuota(ctx, m.ino(p)))
}

// restoredLedger backs w up, restores it, and returns the new cluster with its ledger.
func (w *world) restoredLedger() (*world, *ledgerLog) {
	dir, restored := w.t.TempDir(), newWorld(w.t, roomy)
	w.backup(dir, Options{})
	target, end := restored.target()
	defer end()
	log := &ledgerLog{Log: target.Log}
	target.Log, target.Quotas = log, log
	_, err := restore.Run(ctx, target, Decoded(FromEntries(chainAt(w.t, dir, "")), newDecoder(w.t)), restored.reporter())
	must(w.t, err)
	return restored, log
}

func (w *world) checkLedger(l *quota.Ledger) *fsck.Report {
	report, err := fsck.Check(ctx, w.disk.Checked(), fsck.Options{Quotas: l})
	must(w.t, err)
	return report
}

// removingQuota has quotas on /outer and /outer/removed, and then removes the latter without a walk. The only entry of
// /outer/removed is the directory sub, with a file and the given limit.
func removingQuota(t *testing.T, subLimit int64) (*world, *mount) {
	w := newWorld(t, roomy)
	m := w.mount()
	m.mkdir("outer")
	m.limit("outer", 10)
	m.mkdir("outer/removed")
	m.limit("outer/removed", 50)
	m.mkdir("outer/removed/sub")
	m.limit("outer/removed/sub", subLimit)
	m.write("outer/removed/sub/file", 0, nil)
	m.limit("outer/removed", 0)
	return w, m
}

func TestRestoreDuringTheRemovalOfAQuota(t *testing.T) {
	for name, c := range map[string]struct {
		subLimit int64
		moved    bool // sub has left, and only its own walk is still due
	}{"plain": {}, "around another quota": {subLimit: 50}, "after its walk": {moved: true}} {
		t.Run(name, func(t *testing.T) {
			w, m := removingQuota(t, c.subLimit)
			tree := m.ino("outer/removed") // that is charged for the file
			if c.subLimit > 0 {
				tree = m.ino("outer/removed/sub")
			}
			if c.moved {
				must(t, m.Rename(ctx, root, m.ino("outer/removed"), "sub", m.ino("outer"), "sub", 0))
				m.walk("outer/removed")
			}
			restored, log := w.restoredLedger()
			if room := log.table.Room(uint64(tree)); room.Free.Files != 6 {
				t.Errorf("the file has the room %+v in %+v", room, log.table.Trees)
			}
			if report := restored.checkLedger(&log.table.Ledger); !report.Clean() {
				t.Errorf("fsck: %v", report.Problems)
			}
		})
	}
}

// Release 0.4 restores a ledger in which the removed quota lies within no other.
func TestRepairDuringTheRemovalOfAQuota(t *testing.T) {
	for _, subLimit := range []int64{0, 50} {
		w, m := removingQuota(t, subLimit)
		removed := uint64(m.ino("outer/removed"))
		restored, log := w.restoredLedger()
		delete(log.table.Trees, removed)

		server, err := fs.New(fs.Options{OrphanInterval: -1})
		must(t, err)
		t.Cleanup(func() { _ = server.Close(ctx) })
		s := restored.open(server)
		log.Log = s.log
		must(t, server.Attach(ctx, fs.Backend{Store: s.store, Clerk: s.clerk, Log: log}))
		for _, r := range restored.checkLedger(&log.table.Ledger).Repairs {
			_, err := server.Repair(ctx, r)
			must(t, err)
		}
		if used := log.table.Used()[uint64(m.ino("outer"))]; used.Files != 4 {
			t.Errorf("the outer quota counts %+v in %+v", used, log.table.Trees)
		}
	}
}
