// Package year tests a year in the life of a small cluster that is nearly full, on real processes with TLS.
//
// Each day has three parts:
//
//  1. In the morning, the operator does what dfs status says.
//  2. All programs work at the same time. On some days a fault strikes meanwhile.
//  3. The night has a snapshot with retention, and a backup with prune.
//
// The pool begins with two copies, and is converted to parity on day 13, or on DFS_PARITY_DAY, which may be "never".
// Every month with parity has the same faults, so that months compare. A model has the hash of each file.
//
// The test checks that:
//
//   - df shows at least 85% each evening, and space runs out at times;
//   - after each ENOSPC, df shows at most 2% of the size beyond the call's demand, and status reports the shortage;
//   - no call fails in another way, and no write into a torrent's allocated space fails unless a disk was lost;
//   - no process exits by itself;
//   - at the end, every file, snapshot and kept backup has its hash, fsck and compare find nothing, and removing
//     everything empties the disks.
package year
