package repository

import (
	"context"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// The bad block lies within an SFTP packet, so that the server's read is short before it fails.
const badBlockStart, badBlockEnd = 1<<20 + 8192, 1<<20 + 12288

// diskFault is what is wrong with a faultyDisk. Files are named by the end of their path.
type diskFault struct {
	badBlock string        // this file has an unreadable block
	badInode string        // this file and its second copy cannot be looked up
	all      syscall.Errno // every lookup fails so
}

// faultyDisk shows a directory through FUSE, so that real servers meet real errors.
type faultyDisk struct {
	dir   string
	fault atomic.Pointer[diskFault]
}

func newFaultyDisk(t *testing.T, backing string) *faultyDisk {
	d := &faultyDisk{dir: t.TempDir()}
	d.set(diskFault{})
	root, err := fs.NewLoopbackRoot(backing)
	must(t, err)
	_, err = fs.Mount(d.dir, &faultyNode{root.(*fs.LoopbackNode), d}, &fs.Options{
		DirectMount: true, DisableReadDirPlus: true, DisabledCapabilities: fuse.CAP_PASSTHROUGH})
	must(t, err)
	t.Cleanup(func() { must(t, unix.Unmount(d.dir, unix.MNT_DETACH|unix.MNT_FORCE)) })
	return d
}

func (d *faultyDisk) set(f diskFault) { d.fault.Store(&f) }

type faultyNode struct {
	*fs.LoopbackNode
	disk *faultyDisk
}

func (n *faultyNode) WrapChild(_ context.Context, child fs.InodeEmbedder) fs.InodeEmbedder {
	return &faultyNode{child.(*fs.LoopbackNode), n.disk}
}

func (n *faultyNode) Lookup(ctx context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	switch f := n.disk.fault.Load(); {
	case f.all != 0:
		return nil, f.all
	case f.badInode != "" && strings.HasSuffix(n.Path(nil)+"/"+strings.TrimSuffix(name, ".2"), f.badInode):
		return nil, syscall.EIO
	}
	return n.LoopbackNode.Lookup(ctx, name, out)
}

func (n *faultyNode) Open(ctx context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	file, _, errno := n.LoopbackNode.Open(ctx, flags)
	return file, fuse.FOPEN_DIRECT_IO, errno
}

// Flush is declined, so that a child of this process need not wait for it between fork and exec.
func (n *faultyNode) Flush(context.Context, fs.FileHandle) syscall.Errno { return syscall.ENOSYS }

func (n *faultyNode) Read(ctx context.Context, file fs.FileHandle, b []byte, offset int64) (fuse.ReadResult, syscall.Errno) {
	bad := n.disk.fault.Load().badBlock
	if bad != "" && strings.HasSuffix(n.Path(nil), bad) && offset < badBlockEnd {
		if offset >= badBlockStart {
			return nil, syscall.EIO
		}
		b = b[:min(int64(len(b)), badBlockStart-offset)]
	}
	return file.(fs.FileReader).Read(ctx, b, offset)
}

var _ fs.NodeTmpfiler = (*faultyNode)(nil)

// Tmpfile is declined, because LoopbackNode cannot change the mode of a file without a name.
func (n *faultyNode) Tmpfile(context.Context, uint32, uint32, *fuse.EntryOut) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	return nil, nil, 0, syscall.ENOSYS
}
