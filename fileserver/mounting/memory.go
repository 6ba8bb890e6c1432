package mounting

import "dfs/fileserver"

const (
	// ampleMemoryBytes is the memory limit from which a mount has its full default sizes. Below it, they shrink in
	// proportion, down to those for scarceMemoryBytes.
	ampleMemoryBytes  = 1 << 30
	scarceMemoryBytes = 64 << 20
)

// MemoryLimit is the memory that a mount's process may use, in bytes. 0 is no limit.
type MemoryLimit int64

// IsTight reports whether the limit makes the default sizes shrink.
func (m MemoryLimit) IsTight() bool { return m > 0 && m < ampleMemoryBytes }

// Scale returns what remains of a default size under the limit.
func (m MemoryLimit) Scale(size int64) int64 {
	if !m.IsTight() {
		return size
	}
	return size * max(int64(m), scarceMemoryBytes) / ampleMemoryBytes
}

// RuntimeBytes returns the part of the limit that is left for Go's runtime. The caches of the file system and of its
// snapshots lie outside the heap. A quarter of the limit is for the program's code and the kernel's buffers.
func (m MemoryLimit) RuntimeBytes(cacheBytes int64) uint64 {
	return uint64(max(0, int64(m-m/4)-cacheBytes-cacheBytes/4))
}

// fit shrinks the sizes that have no flag. Read-ahead and the queue of bulk writes follow the cache.
func (m MemoryLimit) fit(opt fileserver.Options) fileserver.Options {
	if m.IsTight() {
		opt.PendingBytesMax = m.Scale(32 << 20)
		opt.RescueBytesMax = m.Scale(256 << 20)
		opt.LocksMax = int(m.Scale(200_000))
		opt.FS.CacheInodes = int(m.Scale(16384))
	}
	return opt
}
