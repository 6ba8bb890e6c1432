package rescue

import (
	"context"

	"dfs/fs/layout"
)

// Source reads the file system in one session. It checks no permission, and follows no symbolic link. An inode that
// does not exist gives KindStale.
type Source interface {
	Inode(ctx context.Context, ino uint64) (*layout.Inode, error)
	// Lookup returns the inode that has a name. KindNotExist.
	Lookup(ctx context.Context, e Entry) (*layout.Inode, error)
	// EntryOf returns the name of a directory other than the root. KindNotExist.
	EntryOf(ctx context.Context, dir uint64) (Entry, error)
	// Read fills dst from the first data at or after off, but only up to end. It reads nothing if only holes are left.
	// After an error, Data has the place and the length of the failed read, if they are known.
	Read(ctx context.Context, ino uint64, dst []byte, off, end uint64) (Data, error)
	// FreeBytes is the room below a directory, within its quotas.
	FreeBytes(ctx context.Context, dir uint64) (uint64, error)
}

// Data is the result of Source.Read.
type Data struct {
	Inode *layout.Inode // at the time of the read
	Off   uint64
	Bytes []byte
}

// Owner is the owner and the permission bits of a new inode. It inherits neither a group nor an ACL from its directory.
type Owner struct{ UID, GID, Mode uint32 }

// Target changes the file system in the same session. It never continues in a later one.
type Target interface {
	// Mkdir returns the new directory's inode number. With an error, that is 0 unless the directory may exist. KindExist.
	Mkdir(ctx context.Context, e Entry, o Owner) (uint64, error)
	// Create opens a new file without a name, under the quotas of dir.
	Create(ctx context.Context, dir uint64, o Owner) (Copy, error)
	// Flush makes all changes durable, and shows them to the mount's own kernel.
	Flush(ctx context.Context) error
}

// Copy is an open file without a name. Close frees it, unless Link has succeeded.
type Copy interface {
	Ino() uint64
	Write(ctx context.Context, data []byte, off uint64) error
	SetXattr(ctx context.Context, name string, value []byte) error
	// Finish sets the size and the times to those of in.
	Finish(ctx context.Context, in *layout.Inode) error
	// Link fails with KindExist if the name is taken.
	Link(ctx context.Context, e Entry) error
	Close(ctx context.Context)
}

// Session is the session in which a Rescuer works.
type Session interface {
	Source
	Target
	// AwaitPages waits until the kernel has sent its old pages, or has paused. So a file gets one copy with all of them.
	AwaitPages(ctx context.Context)
}
