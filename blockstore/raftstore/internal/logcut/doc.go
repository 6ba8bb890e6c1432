// Package logcut makes a new cluster from a stopped node whose log has holes, or an entry that cannot be applied.
//
// # Contract
//
// A cut keeps the device's checkpoint, and the longest run of entries after it that one leader's log once had and that
// the state machine accepts. Other members' logs may supply entries; they are only read. A cut changes no block. It
// deletes only the unfinished work of an earlier cut, and the double-write images that the opened device has used.
//
//  1. Open reads the logs, chooses a history, and replays it on a copy of the state.
//  2. Commit writes new stores to <dir>/cut-<new cluster id>/raft, and empties the double-write area.
//  3. Commit replaces node.json, as every recovery does. That is the switch: a crash before it has changed nothing.
//  4. Finish renames <dir>/raft to <dir>/aside-N, and the new stores to <dir>/raft. After a crash, whoever opens the
//     directory next does that.
//
// # Blocks that are ahead
//
// The device writes in place, so blocks may hold bytes of entries that were given up. Which blocks are present follows
// from the checkpoint and the redo alone, so the count of used blocks is exact, and no orphan list of a later writer
// exists. The contents are left to fsck. Until then, nothing that such a block names may get a second meaning:
//
//   - Inode numbers. The new log ends with a session that takes the numbers which lost entries may have taken. A name
//     of a lost file would otherwise lead to the next new file.
//   - Log indexes, which name snapshots. Empty entries replace the lost ones, as far as any log shows them.
//   - Slots. The new cluster id begins a timeline of the pool, which frees nothing until it is resumed.
//
// The leader frees orphans before anyone can run fsck, and one may be a file whose replacement was lost. So a cut that
// gives entries up also takes a snapshot.
package logcut
