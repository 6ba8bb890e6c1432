package diskspace

// What a node with default limits needs beside its blocks, at most.
const (
	logBytes         = 576 << 20
	doubleWriteBytes = 128 << 20
)

// Capacity estimates the most bytes that a cluster accepts if one of its nodes stores used bytes, and has free bytes
// left on a disk of its own. It serves messages only: the leader measures the real figure (package raftstore).
func Capacity(used, free uint64) uint64 {
	reserve := logBytes + min(doubleWriteBytes, free/16)
	return (used + free - min(reserve, free/2)) / 10 * 9
}
