package watch

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/wire/watchpb"
	"dfs/node/catalog"
	"dfs/tests/support/expect"
	"dfs/tests/support/golden"
)

func (w *world) failCheck(machine, check string) error {
	_, err := w.service().RecordFailedCheck(w.t.Context(), &watchpb.FailedCheck{Machine: machine, Check: check})
	return err
}

func (w *world) dismiss(machine string) error {
	_, err := w.service().DismissFailedChecks(w.t.Context(), &watchpb.DismissRequest{Machine: machine})
	return err
}

func (w *world) expectFailed(machines ...string) {
	w.t.Helper()
	var got []string
	for _, f := range w.overview().GetFailedChecks() {
		got = append(got, f.GetMachine())
	}
	if !slices.Equal(got, machines) {
		w.t.Fatalf("the overview names %q, want %q", got, machines)
	}
}

func TestFailedCheckLastsUntilItIsDismissedOrOld(t *testing.T) {
	simulate(t, func(w *world) {
		expect.NoError(w.t, w.failCheck("box1", "entry"))
		expect.NoError(w.t, w.failCheck("box1", "parity"))
		expect.NoError(w.t, w.failCheck("box1/x", "parity"))
		w.changeLeader()
		w.restart("b")
		w.expectFailed("box1", "box1", "box1/x")
		expect.NoError(w.t, w.dismiss("box1"))
		expect.Error(w.t, w.dismiss("box1"), errors.KindNotExist, "no machine")
		for _, m := range w.nodes {
			m.stop() // a month of their readings would take seconds
		}
		time.Sleep(2 * day)
		expect.NoError(w.t, w.failCheck("box1/x", "parity"))
		time.Sleep(failedCheckWarnsFor - day)
		w.expectFailed("box1/x")
		time.Sleep(day)
		w.expectFailed()
	})
}

func TestFailedChecksAreBounded(t *testing.T) {
	simulate(t, func(w *world) {
		for machine, check := range map[string]string{"": "entry", strings.Repeat("m", 65): "entry", "a": "", "b": "x/y"} {
			expect.Error(w.t, w.failCheck(machine, check), errors.KindInvalid, "a failed check needs")
		}
		var machines []string
		for i := range failedChecksMax + 2 {
			machines = slices.Insert(machines, 0, fmt.Sprint(999-i))
			expect.NoError(w.t, w.failCheck(machines[0], "entry"))
			time.Sleep(time.Second)
		}
		w.expectFailed(machines[:failedChecksMax]...)
	})
}

func TestUnreadableFailedCheckStillNamesItsMachine(t *testing.T) {
	simulate(t, func(w *world) {
		damaged := failedCheckKind.PutOp("entry/box1", []byte("{"), blockstore.AnyVersion)
		expect.NoError(w.t, catalog.Commit(w.t.Context(), w.service().Replica, damaged))
		w.expectFailed("box1")
		expect.NoError(w.t, w.dismiss("box1"))
		w.expectFailed()
	})
}

func TestGoldenFailedCheck(t *testing.T) {
	golden.Check(t, "failed-check-v1.hex", expect.Value(failedCheckKind.Encode(failedCheck{Time: time.Unix(1e9, 0).UTC()})))
}
