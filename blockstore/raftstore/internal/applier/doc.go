// Package applier applies committed log entries to the state machine (blockstore.State) and the local device, and
// knows at which index the device may be read.
//
// # Contract
//
// The state has seen exactly the commands up to Applied. The device holds exactly the records up to Applied once
// Progress.Settled is true. Until then, after a restart or a copy, it may also hold bytes of later records.
//
// An entry that cannot be decoded, a device error and a hung device stop the replica (Die). No entry is ever skipped.
//
// # Locks
//
// Applier.exclusive comes before Applier.mu. All other locks are leaves.
package applier
