package watch

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dfs/admin"
	"dfs/admin/protection"
	"dfs/internal/wire/watchpb"
	"dfs/node/observe/notify"
	"dfs/tests/support/expect"
	"dfs/tests/support/golden"
)

// startBulletin has root's mail arrive among the alarm's messages. It returns what a login shows.
func (b *box) startBulletin() (login func() string) {
	n := Bulletin{Node: "a", AlarmDir: b.alarmDir, File: filepath.Join(b.t.TempDir(), "motd.d/dfs"), Log: slog.New(slog.DiscardHandler)}
	n.Status = func(context.Context) (s *admin.Status, _ error) {
		b.locked(func() { s = new(b.seen) })
		s.Cluster = "c1"
		return s, nil
	}
	n.Mail = func(_ context.Context, m notify.Message) (err error) {
		b.locked(func() {
			if b.isOffline {
				err = errors.New("the spool is full")
			} else {
				b.titles = append(b.titles, m.Title)
			}
		})
		return err
	}
	expect.Value(b.node.RemoveTarget(b.t.Context(), &watchpb.TargetRequest{Id: b.target}))
	b.nodes["b"].stop()
	b.stopAlarm()
	b.background(n.Run)
	b.hears(time.Minute)
	return func() string {
		text, _ := os.ReadFile(n.File) // it is absent while all is well
		return string(text)
	}
}

func TestFaultWithoutATargetReachesLoginsAndRoot(t *testing.T) {
	simulateBox(t, func(b *box) {
		login := b.startBulletin()
		b.becomes(admin.Status{Verdict: admin.Healthy, Warnings: []admin.Warning{{Kind: admin.WarnLoneStore}}})
		b.hears(time.Hour)
		b.becomes(boxLocked)
		b.hears(downGrace / 2)
		expect.Match(b.t, `^$`, login())

		b.locked(func() { b.isOffline = true })
		b.becomes(diskDead)
		b.hears(2 * time.Minute)
		expect.Match(b.t, `^`+diskMessage+`\n.*sudo dfs status\n$`, login())
		b.locked(func() { b.isOffline = false })
		b.hears(time.Hour, diskMessage)

		b.becomes(boxWorks)
		b.hears(2*time.Minute, wellMessage)
		expect.Match(b.t, `^$`, login())
	})
}

func TestWorkingTargetSilencesTheBulletin(t *testing.T) {
	simulateBox(t, func(b *box) {
		login := b.startBulletin()
		degraded := boxDegraded
		degraded.Protection = []admin.Protection{{Risk: protection.Unnoticed, State: protection.Yes}}
		for _, s := range []admin.Status{degraded, diskDead} {
			b.becomes(s)
			b.hears(time.Hour)
			expect.Match(b.t, `^$`, login())
		}
	})
}

func TestMassChangeWithoutATargetShowsForADay(t *testing.T) {
	simulateBox(t, func(b *box) {
		login := b.startBulletin()
		b.locked(func() { b.files.snapshot("before", time.Now()); b.files.remove(0, 50*gib) })
		b.hears(time.Hour, "dfs c1: at least 50.0 GiB of files were deleted or overwritten")
		expect.Match(b.t, `dfs snapshot restore --only-missing before /`, login())
		b.stopNode()
		b.hears(day)
		expect.Match(b.t, `^$`, login())
	})
}

func TestGoldenMassChange(t *testing.T) {
	at, dir := time.Unix(1e9, 0).UTC(), t.TempDir()
	newNotifier(New(Options{AlarmDir: dir})).shareMassChange(
		&notify.MassChange{Time: at, Bytes: 1, Snapshot: "s", SnapshotTime: at, Address: "a:1"})
	golden.Check(t, "mass-change-v1.hex", expect.Value(os.ReadFile(filepath.Join(dir, massChangeFile))))
}

func TestOnlyRootLearnsTheCause(t *testing.T) {
	const cause = "/ann/diary cannot go to sftp://ann@nas/dfs"
	named := []admin.Warning{{Kind: admin.FaultDisk, Cause: cause, Next: cause}}
	for _, s := range []admin.Status{{Verdict: admin.Healthy, Warnings: named}, {Verdict: admin.Healthy, Full: true},
		{Verdict: admin.Degraded}, {Verdict: admin.Degraded, Faults: named}, {Verdict: admin.Degraded, Critical: true, Faults: named},
		{Verdict: admin.Down}, {Verdict: admin.Down, Faults: named}} {
		s.Cause = cause
		var mail string
		n := Bulletin{AlarmDir: t.TempDir(), File: t.TempDir() + "/dfs",
			Status: func(context.Context) (*admin.Status, error) { return &s, nil },
			Mail:   func(_ context.Context, m notify.Message) error { mail += m.Text; return nil }}
		expect.NoError(t, n.check(t.Context(), time.Now()))
		expect.NoError(t, n.check(t.Context(), time.Now().Add(time.Hour)))
		if shown := string(expect.Value(os.ReadFile(n.File))); strings.Contains(shown, "ann") {
			t.Errorf("every user reads %q", shown)
		}
		expect.Contains(t, mail, cause)
	}
}

func TestDamagedMassChangeIsNotShown(t *testing.T) {
	for _, c := range []notify.MassChange{{Snapshot: strings.Repeat("s", 1<<20)}, {Snapshot: "s", Address: strings.Repeat("a", 1<<20)}} {
		c.Time = time.Now()
		n := Bulletin{AlarmDir: t.TempDir(), Log: slog.New(slog.DiscardHandler)}
		newNotifier(New(Options{AlarmDir: n.AlarmDir})).shareMassChange(&c)
		if got := n.massChange(); !got.Time.IsZero() {
			t.Errorf("a login shows %d bytes", len(got.Text()))
		}
	}
}
