// Package raftstore is one replica of the block store: it owns the Raft instance, its log, and the thin FSM that
// gives committed commands to the pure state machine (blockstore.State) and the records they yield to the
// local device (blockstore.Device).
//
// # Contract
//
// Propose answers when the command is committed and applied here; an error of kind KindUnavailable means that the outcome is
// unknown. A lone voter's change also waits for its standby (standby.IsAwaited). What was answered survives the loss of any minority of data directories and of power everywhere. An entry that cannot be
// decoded, a failed disk, or a write past its deadline stops this replica (Options.Fatal); the others go on.
// An entry is verified before it is stored, and again before it is applied (verify.go).
//
// A replica is read at an index that it has applied itself. It is not read while the device may hold bytes of entries
// that it has not applied again: after a restart until the end of the log as it was then (or an entry of a later term) is
// applied, after a copy until the source's index is.
//
// # Parts
//
// Node wires these packages, under internal/, to hashicorp/raft:
//
//	raftlog   the log, term and vote, and snapshots on disk
//	raftnet   the transport and elections, with the table of all interventions in raft
//	applier   committed entries reach the state machine and the device
//	replsync  catch-up, repair and scrub
//	identity  node.json, founding, joining and recovery
//	standby   a replica of a lone voter's store that is no member
//	logcut    the recovery of a node whose log is damaged
//
// A write goes from proposer to raft, through raftlog here and raftnet to the followers, and then through fsm to
// applier. A read goes through reader. A catch-up begins in fsm.Restore and runs in replsync.
//
// # Data directory
//
//	<dir>/node.lock     locked while the node is open
//	<dir>/node.json     node id, incarnation and cluster (identity)
//	<dir>/catchup.json  exists during and shortly after a copy from another replica (replsync)
//	<dir>/scrub.json    the scrub's position and last result (replsync)
//	<dir>/raft/         the log, term and vote, and manifests (raftlog)
//
// The device's files are the caller's to place; bind them to the incarnation (see Incarnation). A node whose disk was
// emptied has a new incarnation, and must be removed from the cluster and added again.
//
// # Recovery
//
//  1. Check node.json and open the stores. Entries that the newest manifest contradicts leave the log.
//  2. Take the state machine from the device's last finished checkpoint.
//  3. If the device is behind the newest manifest, or a copy was interrupted, start a copy. Raft runs beside it.
//  4. Raft replays the log from the newest manifest on; entries that the checkpoint covers are skipped.
//  5. When the device is readable again, repair the blocks that the redo found damaged.
//
// # Locks
//
// Each package documents its own. Across packages, the log's lock comes before those of raftnet.Followers and
// identity.Self. Only checkpointer.turn is held for long, over a checkpoint.
package raftstore

import (
	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/identity"
)

// Incarnation returns the incarnation of the data directory dir, making the directory's identity if it has
// none: what the device beside it is to be bound to. KindForeign if dir is another node's.
func Incarnation(dir string, id blockstore.NodeID) (string, error) {
	ident, err := identity.Load(dir, id)
	if err != nil {
		return "", err
	}
	return ident.Incarnation.String(), nil
}
