package watch

import (
	"strings"
	"testing"

	"dfs/blockstore"
	"dfs/internal/wire/watchpb"
	"dfs/node/catalog"
	"dfs/tests/support/expect"
)

const damaged = "{"

func (w *world) damage(key string) {
	expect.Value(0, catalog.Commit(w.t.Context(), w.service().Replica, blockstore.CatalogOp{
		Action: blockstore.CatalogPut, Key: key, Value: []byte(damaged), IfVersion: blockstore.AnyVersion}))
}

func (w *world) wantReported(key string) {
	w.t.Helper()
	if failing := w.overview().GetFailing(); len(failing) != 1 || !strings.Contains(failing[0].GetError(), key) {
		w.t.Errorf("the failing targets are %v, want one with %s", failing, key)
	}
}

func TestAnUnreadableTargetStopsNoOther(t *testing.T) {
	simulate(t, func(w *world) {
		w.damage(targetKind.Prefix + "broken")
		w.fail("x")
		w.expect(soon, "a:problem")
		w.wantReported(targetKind.Prefix + "broken")
		if l := sendLogKind.Get(w.service().Replica, "broken"); l.Version != 0 {
			w.t.Errorf("the target was used: %+v", l.Value)
		}
	})
}

func TestAnUnreadableSendLogStaysAndSilencesNothing(t *testing.T) {
	simulate(t, func(w *world) {
		id := targetKind.List(w.service().Replica)[0].ID
		w.damage(sendLogKind.Prefix + id)
		w.fail("x")
		w.expect(3*soon, "a:problem")
		w.wantReported(sendLogKind.Prefix + id)
		expect.Value(w.service().RemoveTarget(w.t.Context(), &watchpb.TargetRequest{Id: id}))
		if left := sendLogKind.List(w.service().Replica); len(left) > 0 {
			w.t.Errorf("after the remedy: %+v", left)
		}
	})
}

func TestUnreadableSamplesStayUntilATargetIsAdded(t *testing.T) {
	simulate(t, func(w *world) {
		w.damage(usageKind.Prefix)
		w.expect(sampleCheckEvery)
		if e := usageKind.Get(w.service().Replica, ""); string(e.Stored) != damaged {
			w.t.Errorf("the entry was overwritten with %s", e.Stored)
		}
		w.add(&watchpb.AddTargetRequest{Url: "http://127.0.0.1/secret"})
		w.expect(sampleCheckEvery)
		w.add(&watchpb.AddTargetRequest{Url: "http://127.0.0.1/secret"}) // readable samples stay
		if e := usageKind.Get(w.service().Replica, ""); len(e.Value) != 1 {
			w.t.Errorf("after the remedy: %+v", e)
		}
	})
}
