// Package device is the local block device of one node: the blocks of every
// virtual disk, kept in sparse files of the host, with a checksum for each.
//
// # Contract
//
// The Raft log is the redo log. Apply changes blocks in place and syncs nothing; a
// checkpoint makes everything up to an index durable, together with the state
// machine's state at that index; after a crash the log is redone from there. What
// was applied after the last finished checkpoint may be on the disk whole, in
// part or not at all, in 512-byte sectors: redo brings each block to its exact content. Blocks that were changed
// in part are put back from the double-write area first (double.go). Where that is damaged, those that were torn are marked as
// suspect in the checksum file and told as bad until another replica's content is put in
// their place (Repair), or they are rewritten whole or trimmed.
//
// A read checks every block. A block is never torn to a reader, nor seen with
// the checksum of another version. Any error of a write, a sync or a change of the map makes the
// device dead: every later call returns that error, and the process must stop.
//
// # Layout
//
//	lock            held by flock while the device is open; names the process
//	device.meta     header: which node of which cluster (header.go)
//	map.db          bbolt: (vdisk, chunk, birth) -> window, last index, which blocks are present; index and
//	                meta of the last checkpoint (chunkmap.go)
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
// # Rules of the layout
//
//   - A window that no chunk has is empty: its sums are 0, so a chunk that gets it starts absent. Its data is a hole, but for a number of spare
//     windows that keep theirs for the next chunk to write over (spare.go).
//   - A window that the last finished checkpoint names stays untouched by other chunks until a
//     checkpoint that does not name it is finished (quarantine). So redo always meets the chunk's own past.
//   - The map in memory is the committed one, overlaid by the frozen delta (a checkpoint being finished), overlaid by
//     the delta since.
//   - The sums may be ahead of the map after a crash. A block that is present by the map alone was trimmed since the checkpoint, or the disk has
//     lost its sum. It is taken as lost: bad until it is repaired. The redo trims the others again.
//
// # Snapshots
//
// A snapshot is a log index, and a chunk is a stack of layers (layers.go). A layer has a birth, which is the newest
// snapshot at the time it was made. It also has a window for its blocks, and holes for the lower blocks that were trimmed.
// A chunk that no snapshot has split is one layer of birth 0.
//
//	birth 90   . . W . H .   top: records change it       live view:   a b W d - F
//	birth 40   . b . . . F                                snapshot 90: a b c d e F
//	birth 0    a B c d e .                                snapshot 40: a B c d e -
//
// The rules:
//
//   - A view reads each block from the highest layer that is born before the view and has the block or its hole.
//   - A record changes only the top layer. If that is older than the newest snapshot, the record first pushes an empty
//     layer (top.go). A partial write copies the rest of its block from below.
//   - The redo runs in order, so a lower layer is final before anything is copied from it.
//   - From the first snapshot on, the map alone says which blocks are present. Checksums of other slots are ignored.
//   - The layers that no snapshot separates are one generation. The reclaimer folds them into one layer, and frees their
//     hidden blocks once a checkpoint has committed that (reclaim.go, fold.go).
//   - A ledger in memory counts the hidden blocks by the snapshots that contain them (ledger.go).
//
// Until its first snapshot a device writes only the formats of header version 2.
//
// # Recovery
//
//  1. Lock the directory, check the header against node and cluster.
//  2. Open the map: the chunks and the state of the last finished checkpoint.
//  3. Mark the windows it names; two owners, or one beyond the files' end, is damage.
//  4. Empty every other window, data and sums: what a crash left there belongs to nobody.
//  5. Put torn blocks back from the double-write area (a device in the midst of a catch-up needs none).
//  6. The caller redoes the log from Meta's index. A range inside a block whose
//     sum does not fit is applied all the same and the block marked as suspect, unless it comes to fit the
//     sum by that (suspects.go).
//
// Until the redo has passed the last index that the log held at the start, the content may be newer than
// Applied in places: serve no read before.
//
// # Catch-up
//
// The first PutChunk writes what is late or behind, and makes a mark durable, before it changes anything; from then on the device is
// incomplete, also after a restart: it serves no reads and applies nothing until ResetTo has made the new content, index and
// meta durable in one step. Follow keeps the chunks that were put current meanwhile. No chunk of an incomplete device is ever older
// than its durable last index says.
//
// PutLayer copies a stack one generation at a time, into new windows (stacks.go). The stack may have layers that are born after
// the applied index. The redo skips such a stack until it reaches the top layer's birth, and the reclaimer leaves those layers alone.
//
// # Locks
//
// Order: Device.life (shared; alone in Close), commitMu or reclaimer.mu, a chunk's mu, double.mu (over the I/O of a save) or
// inheritedSums.mu (over a read of checksums), then any one of behind.mu, cache.mu, late.mu, ledger.mu, mapMu, suspects.mu,
// fileSet.mu, which are held for a few instructions. A chunk's lock is held over the I/O of that chunk alone, never two at once.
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
package device
