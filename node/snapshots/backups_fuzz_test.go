package snapshots

import (
	"testing"

	"dfs/blockstore"
	"dfs/tests/support/jsonfuzz"
)

// fixedReplica only shows a state.
type fixedReplica struct {
	Replica
	state *blockstore.State
}

func (r fixedReplica) View(f func(*blockstore.State, uint64)) { f(r.state, 0) }

func FuzzBackupRuns(f *testing.F) {
	sample := jsonfuzz.Sample(f, runKind.Magic, backupRun{MountPoint: "/backup", Unfinished: "backup-0123abcd-000001"})
	jsonfuzz.Run(f, func(t *testing.T, document []byte) {
		state := blockstore.NewState()
		put := func(key string, value []byte) blockstore.Command {
			return blockstore.CatalogCommand(blockstore.CatalogOp{Action: blockstore.CatalogPut, Key: key, Value: value})
		}
		state.Apply(1, blockstore.Command{Kind: blockstore.CmdActivateFeatures, Value: uint64(blockstore.FeatureCatalog)})
		state.Apply(2, put(runPrefix+"good/place", sample))
		state.Apply(3, put(runPrefix+"fuzzed/place", document))
		m := Manager{replica: fixedReplica{state: state}}
		if runs := m.backupRuns(); len(runs) == 0 || runs[len(runs)-1].GetDirectoryId() != "good" {
			t.Errorf("another entry hides the good one: %v", runs)
		}
	}, sample)
}
