package watch

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"dfs/admin"
	"dfs/internal/wire/watchpb"
	"dfs/node/observe/notify"
	"dfs/tests/support/expect"
)

var (
	boxWorks    = admin.Status{Verdict: admin.Healthy}
	boxDegraded = admin.Status{Verdict: admin.Degraded}
	boxLocked   = admin.Status{Verdict: admin.Down}
	diskDead    = admin.Status{Verdict: admin.Down, Faults: []admin.Warning{{Kind: admin.FaultDisk}}}
)

const (
	diskMessage = "dfs c1: the store's disk has failed on a"
	downMessage = "dfs c1: down: node a reaches no leader"
	wellMessage = "dfs c1: all is well again"
)

// box is the lone member a of a world, and its alarm.
type box struct {
	*world
	alarmDir, target string
	passwordDir      string // of the alarm; the node has it only if it is encrypted
	node             service
	stopNode         func()
	stopAlarm        func()

	// The world's mutex guards these.
	members   int
	seen      admin.Status // by the alarm
	isOffline bool
	titles    []string
}

func simulateBox(t *testing.T, script func(b *box)) {
	simulate(t, func(w *world) {
		b := &box{world: w, alarmDir: w.t.TempDir(), passwordDir: w.t.TempDir(), members: 1, seen: boxWorks, stopAlarm: func() {}}
		b.target = targetKind.List(w.nodes["a"])[0].ID
		w.nodes["a"].stop()
		opt := w.service().Options
		opt.AlarmDir = b.alarmDir
		opt.Status = func(context.Context) (s *admin.Status, _ error) {
			w.locked(func() { s = &admin.Status{Cluster: "c1", Verdict: admin.Healthy, Nodes: make([]admin.Node, b.members)} })
			return s, nil
		}
		b.node.Watcher = New(opt)
		b.stopNode = b.background(b.node.Run)
		b.restartAlarm()
		b.hears(time.Minute)
		script(b)
	})
}

func (b *box) background(run func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(b.t.Context())
	var running sync.WaitGroup
	running.Go(func() { run(ctx) })
	b.t.Cleanup(running.Wait)
	return func() { cancel(); running.Wait() }
}

func (b *box) restartAlarm() {
	b.stopAlarm()
	opt := Options{Node: "a", AlarmDir: b.alarmDir, PasswordDir: b.passwordDir, Log: slog.New(slog.DiscardHandler)}
	opt.Status = func(context.Context) (s *admin.Status, _ error) {
		b.locked(func() { s = new(b.seen) })
		return s, nil
	}
	opt.Send = func(_ *notify.Target, _ context.Context, m notify.Message) (err error) {
		b.locked(func() {
			if b.isOffline {
				err = errors.New("network is unreachable")
			} else {
				b.titles = append(b.titles, m.Title)
			}
		})
		return err
	}
	b.stopAlarm = b.background(func(ctx context.Context) { RunAlarm(ctx, opt) })
}

func (b *box) becomes(s admin.Status) { b.locked(func() { b.seen = s }) }

func (b *box) hears(within time.Duration, want ...string) {
	b.t.Helper()
	time.Sleep(within)
	synctest.Wait()
	var got []string
	b.locked(func() { got, b.titles = b.titles, nil })
	if !slices.Equal(got, want) {
		b.t.Fatalf("within %v: got %q, want %q", within, got, want)
	}
}

// stored returns the content of the alarm's files, and checks that they are private.
func (b *box) stored() (text string) {
	b.t.Helper()
	for _, file := range expect.Value(filepath.Glob(b.alarmDir + "/*")) {
		if mode := expect.Value(os.Stat(file)).Mode(); mode != 0o600 {
			b.t.Errorf("%s has the mode %v", file, mode)
		}
		text += string(expect.Value(os.ReadFile(file)))
	}
	return text
}

func TestAlarmReportsADeadDiskOnceADay(t *testing.T) {
	simulateBox(t, func(b *box) {
		b.stopNode()
		b.becomes(diskDead)
		b.hears(diskGrace+alarmEvery, diskMessage)
		for range 23 {
			b.restartAlarm()
			b.hears(time.Hour)
		}
		b.hears(time.Hour+time.Minute, strings.Replace(diskMessage, ": ", ": reminder: ", 1))
		b.becomes(boxWorks)
		b.hears(day, wellMessage)
	})
}

func TestAlarmIsQuietAtRestartsAndBoots(t *testing.T) {
	simulateBox(t, func(b *box) {
		b.add(&watchpb.AddTargetRequest{Url: "http://127.0.0.1/secret", AfterNanos: int64(time.Second)})
		for range 3 {
			b.restartAlarm()
			b.becomes(diskDead) // not mounted yet
			b.hears(50 * time.Second)
			b.becomes(boxLocked)
			b.hears(9 * time.Minute)
			b.becomes(boxWorks)
			b.hears(time.Minute)
		}
	})
}

func TestAlarmSendsNoReminderWhileARepairedBoxBoots(t *testing.T) {
	simulateBox(t, func(b *box) {
		b.becomes(diskDead)
		b.hears(2*time.Minute, diskMessage)
		b.stopAlarm()
		b.hears(2 * day)
		b.restartAlarm()
		b.hears(30 * time.Second)
		b.becomes(boxDegraded)
		b.hears(day, "dfs c1: node a has a leader again")
	})
}

func TestAlarmReportsALongLockAndThenADeadDisk(t *testing.T) {
	simulateBox(t, func(b *box) {
		b.becomes(boxLocked)
		b.hears(downGrace+alarmEvery, downMessage)
		b.becomes(diskDead)
		b.hears(2*time.Minute, diskMessage)
	})
}

func TestAlarmReportsADiskThatFailsOnlySomeTests(t *testing.T) {
	simulateBox(t, func(b *box) {
		for range downGrace / time.Minute {
			b.becomes(diskDead)
			time.Sleep(30 * time.Second)
			b.becomes(boxLocked)
			time.Sleep(30 * time.Second)
		}
		b.hears(2*alarmEvery, downMessage)
	})
}

func TestAlarmIsQuietWhileADeadDiskIsReplaced(t *testing.T) {
	simulateBox(t, func(b *box) {
		b.becomes(diskDead)
		b.hears(time.Hour, diskMessage)
		b.becomes(boxLocked)
		b.hears(downGrace - time.Minute)
	})
}

func TestAlarmWaitsForALateNetwork(t *testing.T) {
	simulateBox(t, func(b *box) {
		b.locked(func() { b.isOffline = true })
		b.becomes(diskDead)
		b.hears(time.Hour)
		b.locked(func() { b.isOffline = false })
		b.hears(retryMax+alarmEvery, diskMessage)
	})
}

func TestAlarmFollowsTheTargets(t *testing.T) {
	simulateBox(t, func(b *box) {
		b.add(&watchpb.AddTargetRequest{Url: "http://127.0.0.1/ping", Heartbeat: true})
		second := b.add(&watchpb.AddTargetRequest{Url: "http://127.0.0.1/second"})
		b.hears(time.Minute)
		expect.Value(b.node.RemoveTarget(b.t.Context(), &watchpb.TargetRequest{Id: b.target}))
		b.becomes(diskDead)
		b.hears(2*time.Minute, diskMessage)
		if text := b.stored(); !strings.Contains(text, "/second") || strings.Contains(text, "/secret") || strings.Contains(text, "/ping") {
			b.t.Errorf("want only the second target in:\n%s", text)
		}
		for _, t := range targetKind.List(b.nodes["a"]) {
			expect.Value(b.node.RemoveTarget(b.t.Context(), &watchpb.TargetRequest{Id: t.ID}))
		}
		b.hears(2 * day)
		if text := b.stored(); strings.Contains(text, second) {
			b.t.Errorf("a removed target is left:\n%s", text)
		}
	})
}

func TestOnlyALoneMemberSharesItsTargets(t *testing.T) {
	simulateBox(t, func(b *box) {
		b.locked(func() { b.members = 2 })
		b.hears(time.Minute)
		if text := b.stored(); strings.Contains(text, "secret") {
			b.t.Errorf("a member of two has the target outside its store:\n%s", text)
		}
		b.locked(func() { b.members = 1 })
		b.hears(time.Minute)
		b.becomes(diskDead)
		b.hears(2*time.Minute, diskMessage)
	})
}

func TestAlarmOutlivesItsFiles(t *testing.T) {
	simulateBox(t, func(b *box) {
		hasAlarm := func() bool { return expect.Value(b.node.Overview(b.t.Context(), nil)).GetWorking().GetHasAlarm() }
		if !hasAlarm() || b.overview().GetWorking().GetHasAlarm() {
			b.t.Error("exactly the node with an AlarmDir must promise an alarm")
		}
		expect.NoError(b.t, os.RemoveAll(b.alarmDir))
		expect.NoError(b.t, os.WriteFile(b.alarmDir, nil, 0o600))
		b.becomes(diskDead)
		b.hears(time.Hour, diskMessage)
		if hasAlarm() {
			b.t.Error("the node promises an alarm although it cannot copy the targets")
		}
	})
}
