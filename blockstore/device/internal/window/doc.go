// Package window stores a device's blocks in sparse files, each with a checksum. A window is the room for one layer of
// a chunk. The package does not know which chunk owns a window.
//
// # Contract
//
//   - A store starts with Open, a Claim for each window of the last checkpoint, and Recover.
//   - Reads see a change at once. It is durable after WriteAll and Sync. Until then a crash may lose or tear it, and
//     Recover and the redo bring it back. The caller fails the device after an error of a change.
//   - One goroutine writes and calls WriteAll. Reads, repairs, folds and one commit may run beside it.
//   - A commit is NextRound, Sync, the commit of the map, Release and ShrinkDouble, in that order.
//   - A window that no chunk has is empty: its sums are 0, so a chunk that gets it starts absent. Its data is a hole, but for a number of spare
//     windows that keep theirs for the next chunk to write over (spare.go).
//
// # Layout
//
//	small.NNNN.data windows of 16 blocks, for chunk 0 of each vdisk; 1 TiB a file
//	large.NNNN.data windows of 256 blocks, for all other chunks; 1 TiB a file
//	*.NNNN.sum      4 bytes for each block of the data file (sum.go)
//	double.0, .1    images of blocks that were changed in part since the last checkpoint (double.go)
//
//	              window 0            window 1            window 2
//	large.0000.data ├─ 256 x 4096 B ──┼─ 256 x 4096 B ────┼──── … sparse: holes where nothing is present
//	large.0000.sum  ├─ 256 x 4 B ─────┼─ 256 x 4 B ───────┼──── … 0: absent
//
// Chunk 1 has 240 blocks and leaves the rest of its window unused. Slot i of a window is block i of its chunk.
//
// # Locks
//
// Order: Window.Mu, double.mu (over the I/O of a save), then behind.mu, late.mu, Suspects.mu, fileSet.mu, allocMu or
// the Cache's lock, each held briefly. Window.Mu is held over the I/O of its chunk alone, never two at once.
//
// # Direct I/O
//
// Runs of 128 KiB and more are not waited for: they are gathered up to the end of their chunk and written past the page cache
// (O_DIRECT) beside the next Applies (behind.go). Up to 16 blocks of a chunk, and all that are changed in part, are kept in memory, 4 MiB of them at most, until others take their
// place or a checkpoint comes (late.go). The rest goes through the cache at once. So little is left for a
// checkpoint's sync to write in one burst beside the log's. The kernel keeps the two coherent; a chunk's lock keeps
// them from meeting in one range.
//
// A read of 512 KiB or more bypasses the page cache too, unless the run is cached or was read recently (prefetch.go).
package window
