package admin

import "dfs/blockstore/raftstore"

// Step is the kind of an Event.
type Step int

// The first three steps repeat while they last. Each of the others is reported once for a node.
const (
	StepWaiting   Step = iota // the node does not reply yet; Err says why
	StepCopying               // the node copies blocks; see CatchUp
	StepApplying              // the node applies the log; see Applied and Target
	StepCaughtUp              // see CatchUp and Applied
	StepPromoted              // the node votes
	StepRemoved               // the node is no member any more
	StepVacated               // the node was removed first, because the new node needs its address or id
	StepMoved                 // the node's new address is recorded
	StepSkipped               // the node does not reply and keeps its address
	StepDraining              // repeats while data leaves the node's pool disks; see LeftBytes, and Err if that is blocked
	StepLeftPool              // a storage node or a former member is no part of the pool any more
	StepDisksKept             // the pool still lists the disks of a lost member that is being replaced
	StepScrubbing             // the node's store or pool disks are checked, because they will have the only copy
)

// Event reports the progress of a change of membership.
type Event struct {
	Step            Step
	Node, Address   string
	Err             error
	CatchUp         raftstore.Progress
	Applied, Target uint64 // log indexes: the node's and the leader's
	LeftBytes       uint64
}
