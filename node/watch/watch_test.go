package watch

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"dfs/admin"
	"dfs/blockstore"
	"dfs/internal/wire/watchpb"
	"dfs/node/observe/notify"
	"dfs/tests/support/expect"
	"dfs/tests/support/golden"
	"dfs/tests/support/jsonfuzz"
	"dfs/tests/support/tier"
)

// soon is the default delay and one reading.
const soon = time.Minute + readEveryMax

func TestOneMessageRemindersAndAnAllClear(t *testing.T) {
	tier.Slow(t)
	simulate(t, func(w *world) {
		w.fail("x")
		w.expect(55 * time.Second)
		w.fail()
		w.expect(time.Hour)
		w.fail("x")
		w.expect(soon, "a:problem")
		w.fail("x", "y")
		w.expect(soon, "a:problem")
		index := w.lastIndex()
		w.expect(day - time.Minute)
		if entries := w.lastIndex() - index; entries > 1 {
			t.Errorf("a day without news took %d log entries", entries)
		}
		w.expect(time.Hour, "a:reminder")
		w.fail()
		w.expect(soon, "a:resolved")
		w.expect(day + time.Hour)
	})
}

func TestAnyWarningIsReportedOnceWhateverItsFigures(t *testing.T) {
	simulate(t, func(w *world) {
		for i := range 20 {
			w.locked(func() { w.warnings = []admin.Warning{{Kind: "quota", Cause: fmt.Sprint(i)}} })
			time.Sleep(2 * time.Minute)
		}
		w.expect(0, "a:problem")
	})
}

func TestFlappingCausesNoFlood(t *testing.T) {
	for up, most := range map[time.Duration]int{30 * time.Second: 1, 2 * time.Minute: 3, 10 * time.Minute: 5} {
		simulate(t, func(w *world) {
			for range 30 {
				w.fail("x")
				time.Sleep(2 * time.Minute)
				w.fail()
				time.Sleep(up)
			}
			if got := w.pass(0); len(got) > most {
				t.Errorf("up for %v: %v", up, got)
			}
			w.expect(time.Hour, "a:resolved")
		})
	}
}

func TestNewLeadersNeitherRepeatNorDelay(t *testing.T) {
	simulate(t, func(w *world) {
		w.fail("x")
		for range 40 {
			w.changeLeader()
			time.Sleep(25 * time.Second)
		}
		w.expect(0, "b:problem")
		w.restart("a")
		w.expect(time.Hour)
		w.fail()
		w.expect(soon, "a:resolved")
		w.changeLeader()
		w.expect(time.Hour)
	})
}

func TestNodeWithoutMajorityReportsByItself(t *testing.T) {
	tier.Slow(t)
	simulate(t, func(w *world) {
		state := w.state
		w.nodes["a"].stop()
		w.nodes["b"].stop()
		w.state, w.leader = blockstore.NewState(), "" // b's checkpoint is older than the target
		w.restart("b")
		w.expect(soon, "b:problem")
		w.restart("b")
		w.expect(day+time.Hour, "b:reminder")
		w.locked(func() { w.state, w.leader = state, "a" })
		w.restart("a")
		w.expect(time.Hour, "b:resolved")
	})
}

func TestEndOfAPartitionIsReportedOnce(t *testing.T) {
	for want, remaining := range map[string][]string{"a:resolved": nil, "b:majority": {"x"}} {
		simulate(t, func(w *world) {
			w.fail("x")
			w.expect(soon, "a:problem")
			w.locked(func() { w.cutOff = "b" })
			w.expect(time.Hour, "b:problem")
			w.fail(remaining...)
			w.locked(func() { w.cutOff = "" })
			w.expect(time.Hour, want)
		})
	}
}

func TestHangingServerDelaysNoOtherAndIsRetried(t *testing.T) {
	simulate(t, func(w *world) {
		id := w.add(&watchpb.AddTargetRequest{Url: "ntfy://127.0.0.1/t", AfterNanos: int64(55 * time.Second)})
		w.locked(func() { w.broken = notify.Ntfy })
		w.fail("x")
		w.expect(soon, "a:problem")
		w.expect(time.Hour)
		if failing := w.overview().GetFailing(); len(failing) != 1 || failing[0].GetId() != id || w.attempts > 10 {
			t.Errorf("after %d attempts, these fail: %v", w.attempts, failing)
		}
		if working := w.overview().GetWorking().GetKinds(); len(working) != 1 || working[0] == string(notify.Ntfy) {
			t.Errorf("these work: %v", working)
		}
		w.locked(func() { w.broken = "" })
		w.expect(retryMax+soon, "a:problem")
		if failing := w.overview().GetFailing(); len(failing) > 0 {
			t.Errorf("still failing: %v", failing)
		}
	})
}

func TestHeartbeatOnlyWhileHealthy(t *testing.T) {
	simulate(t, func(w *world) {
		w.add(&watchpb.AddTargetRequest{Url: "http://127.0.0.1/secret", Heartbeat: true}) // replaces the webhook
		w.expect(150*time.Second, "a:ping", "a:ping", "a:ping")
		w.fail("x")
		w.expect(time.Hour)
		w.fail()
		w.changeLeader()
		w.expect(30*time.Second, "b:ping")
	})
}

func TestRemovedTargetLeavesNothing(t *testing.T) {
	simulate(t, func(w *world) {
		w.fail("x")
		w.expect(soon, "a:problem")
		id := expect.Value(w.service().ListTargets(t.Context(), nil)).GetTargets()[0].GetId()
		expect.Value(w.service().RemoveTarget(w.t.Context(), &watchpb.TargetRequest{Id: id}))
		w.fail("y")
		w.expect(10 * time.Minute)
		file := string(expect.Value(os.ReadFile(filepath.Join(w.dir, "b"))))
		if left := w.state.CatalogList("notify/"); len(left) > 0 || strings.Contains(file, "secret") {
			t.Errorf("left: %v and %s", left, file)
		}
		for i := range targetsMax + 1 {
			_, err := w.service().AddTarget(w.t.Context(), &watchpb.AddTargetRequest{Url: fmt.Sprint("http://127.0.0.1/", i)})
			if (err == nil) != (i < targetsMax) {
				t.Errorf("target %d: %v", i, err)
			}
		}
	})
}

func TestSendLogFitsIntoTheCatalog(t *testing.T) {
	var l sendLog
	for round := range 5 {
		var s admin.Status
		for i := range 1000 {
			s.Faults = append(s.Faults, admin.Warning{Subject: fmt.Sprint(round, i)})
		}
		l.told(problemsOf(&s), time.Now())
		l.setError(errors.New(strings.Repeat("<", 310)))
		for p := range l.Problems {
			l.Problems[p] = episode{Relapses: relapsesMax, Ended: time.Now()}
		}
		if size := len(expect.Value(sendLogKind.Encode(l))); size > blockstore.CatalogValueBytesMax {
			t.Fatalf("%d bytes", size)
		}
	}
}

func TestSamplesContinueUnderANewLeader(t *testing.T) {
	tier.Slow(t)
	simulate(t, func(w *world) {
		for range 50 {
			w.locked(func() { w.space.UsedBlocks += 256 })
			if time.Sleep(time.Hour); w.space.UsedBlocks == 30*256 {
				w.changeLeader()
			}
		}
		if got := w.overview().GetStoreBytesPerDay(); got != 24<<20 {
			t.Errorf("1 MiB an hour makes %d bytes a day", got)
		}
	})
}

func TestGrowth(t *testing.T) {
	for name, c := range map[string]struct {
		store, pool []int64
		want        uint64
	}{
		"steady":      {pool: []int64{0, 10, 20}, want: 10},
		"one day":     {pool: []int64{0, 10}},
		"one import":  {pool: []int64{0, 1, 900, 901}, want: 1},
		"weekdays":    {pool: []int64{0, 9, 18, 27, 36, 45, 45, 45}, want: 6},
		"cleaned up":  {pool: []int64{50, 60, 70, 20}},
		"moved there": {pool: []int64{0, 10, 20}, store: []int64{20, 10, 0}},
	} {
		h := make(usageHistory, len(c.pool))
		for i := range h {
			h[i] = sample{Time: time.Unix(0, 0).Add(time.Duration(i) * day), PoolBytes: c.pool[i]}
			if c.store != nil {
				h[i].StoreBytes = c.store[i]
			}
		}
		if store, pool := h.growth(); store != 0 || pool != c.want {
			t.Errorf("%s: the store grows by %d, the pool by %d", name, store, pool)
		}
	}
}

func exampleDocuments() map[string][]byte {
	at := time.Unix(1e9, 0).UTC()
	settings := notify.Settings{URL: "http://127.0.0.1/x", Heartbeat: true, After: time.Minute}
	l := sendLog{Revision: 3, Alarmed: true, Sent: at, Error: "refused",
		Problems: map[problem]episode{problemOf(admin.Warning{Kind: "disk", Node: "a", Subject: "d"}): {1, at}}}
	return map[string][]byte{
		"target": expect.Value(targetKind.Encode(settings)), "ledger": expect.Value(sendLogKind.Encode(l)),
		"usage": expect.Value(usageKind.Encode(usageHistory{{at, 1, 2}})),
		"local": expect.Value(localState{"3fa9c1": {Settings: settings, Alone: l}}.encode()),
	}
}

func TestGoldenDocuments(t *testing.T) {
	for name, b := range exampleDocuments() {
		golden.Check(t, name+"-v1.hex", b)
	}
}

func FuzzDocuments(f *testing.F) {
	jsonfuzz.Run(f, func(_ *testing.T, b []byte) {
		settings, _ := targetKind.Decode(b)
		l, _ := sendLogKind.Decode(b)
		describe("", settings, l)
		l.told([]problem{"full"}, time.Now())
		history, _ := usageKind.Decode(b)
		history.growth()
		_, _ = decodeLocal(b)
	}, slices.Collect(maps.Values(exampleDocuments()))...)
}
