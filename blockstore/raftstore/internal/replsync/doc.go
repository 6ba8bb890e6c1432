// Package replsync brings a replica's device into line with the other replicas. Copier catches up a replica that is
// too far behind for the log, Repairer replaces damaged blocks, Scrubber looks for them, and Source serves all of these
// to the other replicas.
//
// # Catch-up
//
// A raft snapshot is only a Manifest. The replica pulls the chunks that differ from any replica that has applied at
// least the manifest's index. Each step may be repeated after a crash:
//
//  1. Record durably in catchup.json that a copy is running.
//  2. List the source's chunks, drop those that it lacks, and fetch those with another last index. Between batches,
//     redo new entries in the finished chunks, which moves the goal beyond the manifest's index (follow.go).
//  3. Record the floor: the highest index that a source had applied when it replied.
//  4. Reset the device to the goal.
//  5. Record that the copy is done, and apply the entries that raft has delivered beyond the goal. Once the floor is
//     applied, reads are served and catchup.json is removed.
//
// The copy is fuzzy: chunks hold bytes of entries up to the floor, which the redo writes again. Two chunks with the
// same last index are equal, because all replicas apply the same log. The exception is a chunk that was being stored
// at a crash, or whose redo is unfinished: it may also hold later bytes. So the floor is recorded before a chunk beyond
// it is stored, and a later copy never lowers it.
//
// A chunk is copied with all its layers (blockstore.StackDevice). The layers lack the snapshots that the source has
// deleted, so the floor also covers the source's last deletion. Only the blocks that the local chunk lacks cross the
// network. Package reuse rebuilds the layers from those and the local ones, and the device stores them whole.
//
// Raft keeps running during a copy, and the replica votes and stores entries. A source that has lost power is
// unreadable until there is a leader, whose election may need the vote of the copying replica.
//
// # Repair
//
// A damaged block is replaced by another replica's verified copy, by any content that matches its checksum, or by the
// result of the redo on which a majority agrees. A block without such a replacement stays an error.
// A request names the version of the block, so that no later bytes get into a snapshot (Source.viewFor).
//
// Damage in memory can get a valid checksum, and then only a comparison finds it. Auditor repairs such a replica by a
// catch-up to its own applied index, which fetches only the outvoted chunks and installs a sound state.
//
// # Locks
//
// markFile.changing comes before markFile.mu, and Copier.mu before markFile.mu and the applier's leaf locks.
// Copier.delivering comes before Copier.mu and all locks of the applier.
package replsync
