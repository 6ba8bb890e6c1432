package watch

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"dfs/admin"
	"dfs/blockstore"
	"dfs/internal/wire/watchpb"
	"dfs/node/observe/notify"
	"dfs/tests/support/expect"
)

func (w *world) report(unlocks ...admin.Unlock) { w.locked(func() { w.unlocks = unlocks }) }

func unlockOfC(by string, at time.Time) admin.Unlock {
	return admin.Unlock{Node: "c", By: by, From: "192.0.2.3", Time: at}
}

func TestEachUnlockIsToldOnce(t *testing.T) {
	simulate(t, func(w *world) {
		byA, byB := unlockOfC("a", time.Now()), unlockOfC("b", time.Now().Add(time.Second))
		w.fail("locked for a moment")
		w.expect(readEveryMax)
		w.fail()
		w.report(byA)
		w.expect(2*readEveryMax, "a:unlock")
		w.report(byA, byB)
		w.expect(5 * time.Minute)
		w.changeLeader()
		w.restart("a")
		w.expect(5 * time.Minute)

		again := unlockOfC("b", time.Unix(60, 0)) // b has restarted without a clock, and a is cut off
		w.report(again)
		w.expect(soon, "b:unlock")
		w.fail("x")
		w.expect(2*soon, "b:problem")
		w.report(again, byA)
		w.expect(5 * time.Minute)

		elsewhere := unlockOfC("a", again.Time)
		elsewhere.From = "198.51.100.7"
		w.report(again, elsewhere)
		w.expect(soon, "b:unlock")
		w.fail()
		w.expect(2*soon, "b:resolved")
	})
}

func TestFailedUnlockMessageIsRepeated(t *testing.T) {
	simulate(t, func(w *world) {
		w.locked(func() { w.broken = notify.Webhook })
		w.report(unlockOfC("a", time.Now()))
		w.expect(time.Minute)
		w.locked(func() { w.broken = "" })
		w.expect(10*time.Minute, "a:unlock")
	})
}

func TestNewTargetHearsOfNoPastUnlock(t *testing.T) {
	simulate(t, func(w *world) {
		expect.Value(w.nodes["a"].Propose(w.t.Context(),
			blockstore.Command{Kind: blockstore.CmdActivateFeatures, Value: uint64(blockstore.FeatureEncryption)}))
		w.report(unlockOfC("a", time.Now()))
		w.expect(soon, "a:unlock")
		w.add(&watchpb.AddTargetRequest{Url: "http://127.0.0.1/second"})
		w.expect(5 * time.Minute)
		w.report(unlockOfC("a", time.Now()))
		w.expect(soon, "a:unlock", "a:unlock")
	})
}

func TestFullSendLogFitsTheCatalog(t *testing.T) {
	now := time.Unix(2e9, 999999999)
	l := sendLog{Revision: math.MaxUint32, Problems: map[problem]episode{}, Sent: now, Error: strings.Repeat("x", 2000)}
	for i := range 2 * problemsMax {
		l.Problems[problemOf(admin.Warning{Node: fmt.Sprint(i)})] = episode{Relapses: relapsesMax, Ended: now}
		l.toldUnlocks([]admin.Unlock{unlockOfC(fmt.Sprint(i), now)})
	}
	size := len(expect.Value(sendLogKind.Encode(l)))
	if size > blockstore.CatalogValueBytesMax || len(l.Unlocks) != unlocksMax {
		t.Errorf("%d bytes with %d unlocks", size, len(l.Unlocks))
	}
}
