package replay

import (
	"os"
	"syscall"

	"dfs/fs"
)

// A phantom's node id has the upper 16 bits set, which no node of package router has. The next bit is clear, unlike in the
// ids that the FUSE adapter reserves. The bit after that marks a directory.
const (
	phantomShift  = 47
	phantomPrefix = uint64(0xffff) << (phantomShift + 1)
	phantomDirBit = uint64(1) << (phantomShift - 1)

	// outside is a phantom directory in the root. It stands for each directory that the mount cannot reach. A move to it
	// raises only IN_MOVED_FROM, as a move out of a watched tree does.
	outside = phantomPrefix | phantomDirBit
)

// IsPhantom reports whether a node id is that of a phantom.
func IsPhantom(node uint64) bool { return node>>phantomShift == phantomPrefix>>phantomShift }

// phantomOf returns the phantom for an inode. One for anything but a directory is a regular file.
func phantomOf(ino uint64, isDir bool) uint64 {
	node := phantomPrefix | max(1, ino%phantomDirBit)
	if isDir {
		node |= phantomDirBit
	}
	return node
}

func phantomAttr(node uint64) fs.Attr {
	if node&phantomDirBit != 0 {
		return inventedAttr(node, syscall.S_IFDIR)
	}
	return inventedAttr(node, syscall.S_IFREG)
}

// inventedAttr describes a node without an inode. Other tasks get ESTALE for such a node, so its mode gives them nothing.
func inventedAttr(node uint64, fileType uint32) fs.Attr {
	return fs.Attr{Ino: fs.Ino(node), Mode: fileType | 0o777, Nlink: 1, UID: uint32(os.Geteuid()), GID: uint32(os.Getegid())}
}
