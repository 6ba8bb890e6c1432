package diskspace

// What a node with default limits needs beside its blocks, at most.
const (
	logBytes         = 576 << 20
	doubleWriteBytes = 128 << 20
)

// Capacity estimates the most bytes that a cluster accepts if one of its nodes stores used bytes, and has free bytes
// left on a disk of its own. It serves messages only: the leader measures the real figure (package raftstore).
func Capacity(used, free uint64) uint64 {
	return Admitted(used, free, logBytes+min(doubleWriteBytes, free/16), 1)
}

// Admitted returns 90% of what a replica can hold, in units of unitBytes. The reserve for the log and the double-write
// area takes at most half of the free bytes: on a tiny disk the log stays short.
func Admitted(used, free, reserve, unitBytes uint64) uint64 {
	return (used + free - min(reserve, free/2)) / unitBytes / 10 * 9
}
