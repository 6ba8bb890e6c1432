package fs

import (
	"context"
	"syscall"

	"dfs/fs/layout"
)

// WriterKey is the context key for the *Caller behind a Write, Allocate or CopyRange. It is looked up only to decide
// whether a file keeps its set-group-id bit. Without a value, the writer counts as a member of the file's group.
type WriterKey struct{}

// clearSetIDOnWrite returns the mode of in after a change of content by the unprivileged writer of ctx.
func clearSetIDOnWrite(ctx context.Context, in *layout.Inode) uint32 {
	var writer *Caller
	if in.Mode&syscall.S_ISGID != 0 {
		writer, _ = ctx.Value(WriterKey{}).(*Caller)
	}
	return writer.clearSetID(in)
}

// clearSetID returns the mode of in after c changes its content or owner. Set-group-id without group execute stays
// only if c is in the file's group or has CAP_FSETID. See setattr_should_drop_sgid in Linux.
func (c *Caller) clearSetID(in *layout.Inode) uint32 {
	mode := layout.KillPriv(in.Mode)
	if mode&syscall.S_ISGID != 0 && !in.IsDir() && c.outsideGroup(in) {
		mode &^= syscall.S_ISGID
	}
	return mode
}
