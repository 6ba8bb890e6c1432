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
package year
