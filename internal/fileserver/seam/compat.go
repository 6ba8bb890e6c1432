package seam

import "dfs/fs"

// Package fuse hands out its types as released interfaces. Its tests check at compile time that they are complete.

// KernelOf returns the Invalidator of a fuse.Mount as a Kernel.
func KernelOf(inv fs.Invalidator) Kernel { return inv.(Kernel) }

// Creates is Task.Creates. It is false for a caller that does not come from a kernel.
func Creates(c *fs.Caller, name string) bool {
	task, ok := c.Task.(Task)
	return ok && task.Creates(name)
}

// ReadsAll is Task.ReadsAll. It is false for a caller that does not come from a kernel.
func ReadsAll(c *fs.Caller, uid, gid uint32) bool {
	task, ok := c.Task.(Task)
	return ok && task.ReadsAll(uid, gid)
}
