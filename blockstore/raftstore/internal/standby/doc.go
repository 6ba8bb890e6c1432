// Package standby is a replica of a lone voter's store that is no member. Feeder is the node's side, and Serve the
// standby's. They run in two processes, because a hanging disk can stall a whole process through bbolt's memory map.
//
// # Contract
//
// A standby gets only entries that the node has synced and applied, in order. So a whole standby is a prefix of the
// node's log, in an ordinary data directory. It has the node's identity, and becomes a store by a copy and a recovery.
//
// The acknowledgement of a change waits until a whole standby's log has it (waitlist.go). Changes that wait together share a
// sync. The node's applier, its proofs of leadership and the quiet entries never wait.
//
// A standby syncs entries first and applies them later, so a burst of changes costs its disk only sequential writes.
// It is never overwritten. A catch-up trusts equal indexes, which is wrong after a rollback of the store. So a standby
// that the log cannot continue is replaced by a new one, and an interrupted draft is never resumed.
//
// # A run
//
//  1. Open: the standby names its last entry. The node compares that with its log, by term and time.
//  2. Start: a whole standby takes the node's node.json. A draft takes a manifest, and copies the blocks (replsync).
//  3. Append, again and again. A draft is whole once it has applied all that its copy may contain.
//
// Each side repairs its damaged blocks from the other.
package standby
