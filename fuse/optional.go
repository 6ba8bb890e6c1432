package fuse

import "dfs/fs"

// optional holds the interfaces that a file system may implement beyond fs.FileSystem. A field is nil if the file system
// does not, as that of a thin client. A wrapper around a file server must pass all of them on.
type optional struct {
	io      fs.KernelIO      // without it, READ and WRITE do not say whether they concern the page cache
	holder  fs.NameHolder    // without it, the second pass of a rename holds no directories
	voider  fs.KernelVoider  // without it, only recent attributes are invalidated after a suspend
	shrinks fs.ShrinkWatcher // without it, every file may have shrunk
	inodes  inodeChecker     // without it, the file system itself checks the inode numbers in file handles
	syncer  mountSyncer      // without it, Sync falls back to an fsync of the root
}

func optionalOf(fsys fs.FileSystem) (o optional) {
	o.io, _ = fsys.(fs.KernelIO)
	o.holder, _ = fsys.(fs.NameHolder)
	o.voider, _ = fsys.(fs.KernelVoider)
	o.shrinks, _ = fsys.(fs.ShrinkWatcher)
	o.inodes, _ = fsys.(inodeChecker)
	o.syncer, _ = fsys.(mountSyncer)
	return o
}
