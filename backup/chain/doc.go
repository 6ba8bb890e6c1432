// Package chain writes a backup to a stream, and reads backups from streams and from directories.
//
// A backup is one archive (package archive). A full backup holds every block of a snapshot, and an incremental one the
// changes since its base. A chain is a full backup and the incremental ones that lead from it to some point.
//
// # Directory
//
// Releases up to 0.8 stored chains in directories. This package changes no file there.
//
//	directory.json   a random id, which is in the names of the directory's snapshots
//	000001.dfsb      complete backups, numbered in the order of their creation
//	000002.partial   an unfinished backup
//	000001.damaged   an empty file that marks a backup; type mark lists the others
//
// Memory does not depend on the size of the store: a bounded number of frames is in flight.
package chain
