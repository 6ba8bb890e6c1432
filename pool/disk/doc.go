// Package disk is one pool disk: a locked directory with a label, and one sparse file for each copy of a segment's shard.
//
//	label.json                    the disk's id and its cluster
//	scrub.json                    the position of the scrub, and a fingerprint that a clone of the disk lacks
//	dfs.probe                     one block, whose daily read shows that an idle disk works
//	SEGMENT-TIMELINE-INDEX.copy   a copy; the name has the copy's id, so a rename raises the id atomically
//	SEGMENT-TIMELINE-INDEX.kWIDTH.SHARD.shard   the same for one shard of a wider layout
//	standby-N/                    a standby of the node's store; see package standbydir
//
// An encrypted disk is a vault. These files then lie in its encrypted directory, and the label.json outside is a sentinel
// that repeats the label.
//
// # Contract
//
// A slot is durable once Sync has returned for it. A crash may tear any other slot, and Write replaces a torn slot.
// Write refuses other bytes for a slot that the copy holds, and any bytes for a punched slot. Read verifies each block,
// and ReadRun and ReadRows leave that to their caller.
// CompareParity replaces parity, but never by that of other blocks.
// Only Punch, RepunchHoles and Discard delete, and their caller needs a committed entry for that.
//
// A copy begins with a summary of its slots. An entry is written only after the sync of what it describes, and is not
// synced itself. So a Put costs no seek to the summary. Loading a copy recovers the entries that a crash has lost:
//
//  1. Read the summary.
//  2. Verify each slot that has no entry, bypassing the page cache.
//  3. Sync the file, and add the intact slots.
//
// An error of a write or a sync fails the disk until it is opened again, because Linux reports such an error only once.
// The exception is a write into a rotten record, which costs only the slots in that record. A failed disk still serves
// reads, until Poll finds it dead. I/O runs on the disk's own goroutines, so a caller can leave a hanging disk behind.
// A caller that has another way to do that reads with Blocking. Only a call that hangs outlives Close.
//
// # The file system below
//
// It need not behave like ext4. The package assumes only this, and simdisk.Accounting simulates the differences:
//
//   - st_blocks and statfs may count a change late, even a synced one, but at the same moment and within countLagMax.
//     ZFS counts at its next transaction group, so Poll reads st_blocks of changed copies again. Until then the disk
//     offers the room of those writes a second time, and the leader's count of slots keeps it from being granted.
//     On btrfs only statfs is late, and Settle ends that.
//   - statfs may promise space that a write does not get, as under a user's quota. See limit.
//   - Space is taken in records of st_blksize bytes: 16 KiB on btrfs with such pages, and 128 KiB on ZFS. So a copy may
//     take more than its slots, which the leader counts as overhead. A record rots as a whole.
//   - With compression a copy may take less than its slots. The leader still counts the slots, so the saving is unused.
//   - A punched range reads as zeros, but only the records that lie wholly in it are freed. btrfs also keeps an extent
//     until all of it is punched, and XFS frees a removed file in the background.
//   - Zeros may or may not be holes. Nothing depends on which they are, except the space. st_blocks only decides whether
//     RepunchHoles looks for holes to punch.
//   - fallocate may reserve nothing.
//
// Lock order: copyFile.syncing, copyFile.lock, Disk.resizing, Disk.saving, Disk.mu. Nothing blocks under Disk.mu.
package disk
