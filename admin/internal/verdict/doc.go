// Package verdict turns the figures of a cluster into what dfs status says about them. It is pure: it sends no request
// and reads no clock. Package admin collects a Survey, adds the leader's reports to its Figures, and calls Judge.
//
// # The verdict
//
//	down      no node that replies is the leader
//	degraded  there is a leader, and there is a fault
//	healthy   otherwise, even with one member or two; Protection says what a failure would cost
//
// Shortages (why writes fail with ENOSPC) and warnings (what is slow, or will soon fail) never change the verdict.
// So a cluster can be "healthy but full".
// A lasting limit of encryption that the operator may have chosen is only a note, which nobody is notified of.
// An absent session is not even that, because a laptop may sleep.
//
// # The order of faults
//
// The first fault supplies the next step, so faults are listed in the order in which to repair them:
//
//  1. An old store, which is critical (pool_oldstore.go).
//     Damage to the pool, which is critical: lost data, a stopped collector, unreachable data (pool.go).
//     Damage to the store, which is critical too (members_damage.go).
//  2. Links between running nodes: new connections, large packets, everything (network.go).
//  3. Members, by state: clone, moved, lost, failed, locked, silent, detached, behind, and then up but no voter
//     (members.go).
//  4. The pool's nodes and disks, in the order of the leader's report (pool_disks.go).
//  5. A pool that is paused after a recovery.
//  6. Lost data that only snapshots have (pool_losses.go). Missing copies or shards, which the repairs above usually bring back.
//  7. A standby that has stopped for 30 s (pool_standby.go).
//
// While the state of the pool's disks is unknown, one fault says so in place of 4 to 7. A shortage supplies the next
// step only if the cluster is healthy. After that comes a node that waits to become the third member.
//
// # Suggested commands
//
// A machine finds a cluster with TLS in its configuration. A plain cluster may be in no configuration, so a pasted
// command must name it. Commands.Line builds every such command:
//
//	with TLS  dfs disk forget 3fa9
//	plain     dfs disk forget 3fa9 -c box1:7470,box2:7470
//
// dfs node add, dfs node replace and dfs status --wait-healthy get the flag with TLS too. dfs node move and
// dfs server --join take the addresses as their operand. Advice that only mentions a command, as in "run dfs backup
// again", leaves the arguments to the reader.
//
// The console hides a text from monitors from its first path or snapshot name on, so advice puts those last.
package verdict
