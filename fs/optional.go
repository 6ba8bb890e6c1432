package fs

import "dfs/lockserver"

// Every optional interface of a clerk or an Invalidator is looked up here, once. A decorator must pass them all on.

// optionalClerk holds what a session's clerk offers beyond lockserver.Clerk. A field is nil if it is not offered.
type optionalClerk struct {
	reading   lockserver.ReadingClerk   // without it, the inode is read after the grant
	fileLocks lockserver.FileLockKnower // without it, an owner counts as holding its lock until it closes the file
	prefetch  lockPrefetcher            // without it, only inodes whose locks are held are prefetched
}

func optionalClerkOf(c lockserver.Clerk) (o optionalClerk) {
	o.reading, _ = c.(lockserver.ReadingClerk)
	o.fileLocks, _ = c.(lockserver.FileLockKnower)
	o.prefetch, _ = c.(lockPrefetcher)
	return o
}

// optionalKernel holds what an Invalidator offers beyond its interface. A field is nil if it is not offered.
type optionalKernel struct {
	knower     Knower       // without it, an inode counts as known until Forgotten
	mapper     DirectMapper // without it, the kernel is assumed to map files that are open for direct I/O
	sizeRaiser SizeRaiser   // without it, a read may end at a size that the kernel has kept too long
}

func optionalKernelOf(inv Invalidator) (o optionalKernel) {
	o.knower, _ = inv.(Knower)
	o.mapper, _ = inv.(DirectMapper)
	o.sizeRaiser, _ = inv.(SizeRaiser)
	return o
}
