// Package chain stores backups as archives, in a directory or in a stream.
//
// A backup is one archive (package archive). A full backup holds every block of a snapshot, and an incremental one the
// changes since its base. A chain is a full backup and the incremental ones that lead from it to some point.
//
// # Directory
//
//	directory.json   a random id, which names the snapshots that runs into this directory take
//	000001.dfsb      complete backups, numbered in the order of their creation
//	000002.partial   the backup being written; synced and renamed when it is complete
//	000001.damaged   an empty file that marks a backup; type mark lists the others
//
// A run or a prune holds an flock on the directory. A complete backup never changes. A run removes an older snapshot
// only after the newer backup is durable.
//
// Memory does not depend on the size of the store: a bounded number of frames is in flight.
package chain
