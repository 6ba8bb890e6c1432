// Package selfcheck describes a failed self-check: a machine has produced data that a checksum, a decoder or the other
// replicas show to be wrong. The usual cause is bad memory.
//
// Whoever finds the damage logs the details, and reports a Failure. Package selfcheckrpc takes it to the leader, package
// watch records it in the catalog, and dfs status names the machine.
package selfcheck

// Check names what was found damaged. The values are stored, and appear in the JSON of dfs status.
type Check string

// The checks.
const (
	Entry    Check = "entry"    // a member's own copy of an entry of the Raft log
	Received Check = "received" // an entry as a follower has received it, while the leader's copy is sound
	Parity   Check = "parity"   // parity that was just encoded
	Metadata Check = "metadata" // a file server's change, before its commit
	Backup   Check = "backup"   // a backup's frame, before its upload
	Table    Check = "table"    // a member's table of the pool
	Replica  Check = "replica"  // a member's blocks, which the majority has outvoted
)

// Failure is one failed check.
type Failure struct {
	Check Check
	// Machine is the node id or host name of the machine at fault. Empty means the machine that reports.
	Machine string
}

// Reporter takes failures to the leader. It is safe for concurrent use, and does not wait for the network.
type Reporter func(Failure)

// Report passes f on. A nil Reporter discards it.
func (r Reporter) Report(f Failure) {
	if r != nil {
		r(f)
	}
}
