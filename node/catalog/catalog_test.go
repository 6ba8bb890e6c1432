package catalog

import (
	"context"
	"strings"
	"testing"

	"dfs/blockstore"
	"dfs/internal/base/errors"
)

type soloReplica struct{ state *blockstore.State }

func (r soloReplica) Propose(_ context.Context, cmd blockstore.Command) (blockstore.Result, error) {
	result, _ := r.state.Apply(r.state.Applied()+1, cmd)
	return result, nil
}

func (r soloReplica) View(f func(*blockstore.State, uint64)) { f(r.state, r.state.Applied()) }

func TestAnUnreadableEntryHasAnErrorAndNoValue(t *testing.T) {
	replica := soloReplica{blockstore.NewState()}
	replica.state.Apply(1, blockstore.Command{
		Kind: blockstore.CmdActivateFeatures, Value: uint64(blockstore.FeatureCatalog)})
	kind := Kind[int]{Prefix: "even/", Magic: "dfs-even", Format: 1, Remedy: "remove it"}
	kind.Validate = func(n int) error {
		if n%2 != 0 {
			return errors.Of(errors.KindInvalid)
		}
		return nil
	}
	newer := kind
	newer.Format++
	for _, err := range []error{
		Commit(t.Context(), replica, kind.PutOp("damaged", []byte("{"), 0)),
		newer.Put(t.Context(), replica, "newer", 2, 0),
		kind.Put(t.Context(), replica, "odd", 3, 0),
		kind.Put(t.Context(), replica, "whole", 4, 0),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	entries := kind.List(replica)
	for i, want := range []errors.Kind{errors.KindCorrupt, errors.KindTooNew, errors.KindInvalid} {
		e := entries[i]
		if !errors.Is(e.Err, want) || e.Value != 0 || e.Version == 0 {
			t.Fatalf("got %+v, want an error of kind %v", e, want)
		}
		if text := e.Err.Error(); !strings.Contains(text, kind.Prefix+e.ID) || !strings.Contains(text, kind.Remedy) {
			t.Errorf("the error lacks the key or the remedy: %s", text)
		}
	}
	if e := entries[3]; e.Err != nil || e.Value != 4 {
		t.Errorf("the readable entry is %+v", e)
	}
	if e := kind.Get(replica, "absent"); e.Err != nil || e.Version != 0 {
		t.Errorf("an absent entry is %+v", e)
	}
}
