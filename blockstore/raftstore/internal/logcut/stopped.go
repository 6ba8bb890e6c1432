package logcut

import (
	"context"

	"dfs/blockstore"
	"dfs/blockstore/cutplan"
	"dfs/blockstore/standbyfeed"
	"dfs/internal/vocab/membership"
)

// Stopped is the data directory of a node that does not run.
type Stopped interface {
	// Inspect describes the node, and returns the state at the end of its log. It fails unless the node is whole, or has
	// other voters.
	Inspect() (*blockstore.State, membership.Stored, error)
	// Redo applies the log to the device, up to the first entry that is missing or damaged, and returns the state there.
	// It only reads the directory. The summary lacks the node and the cluster if node.json is unreadable.
	Redo(ctx context.Context) (*blockstore.State, cutplan.Summary, error)
	// Recover is Survivor.Recover, but also takes the only voter. The copy of a standby needs that.
	Recover() (cluster string, err error)
	// Follow runs the directory as a standby, until the node closes the link. The caller closes the device afterwards.
	Follow(link standbyfeed.Link, open func(node, incarnation string, create bool) (blockstore.Device, error)) error
	// PlanCut plans the recovery from a damaged log. others are data directories of other members, whose logs fill holes.
	PlanCut(others []string) (*Plan, error)
	// PlanStandbyCut is PlanCut for a standby or its copy, which the caller has locked. It only reads, and takes the node
	// and its incarnation from the arguments if node.json is lost.
	PlanStandbyCut(node, incarnation string) (*Plan, error)
	// ProbeQuorum finds out whether the cluster runs without the node.
	ProbeQuorum(ctx context.Context) (cutplan.Quorum, error)
}
