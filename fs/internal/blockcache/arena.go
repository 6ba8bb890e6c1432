package blockcache

import (
	"fmt"

	"dfs/internal/base/pagemem"
	"dfs/wal"
)

// slabBytes is the size of one mapping. A huge page needs one fault. In a virtual machine the faults of small pages can
// take as long as a write through the whole file system.
const slabBytes = pagemem.HugePage

// arena hands out 4 KiB buffers that the garbage collector does not see.
// Not safe for concurrent use.
type arena struct {
	slabs [][]byte
	free  [][]byte
}

// get returns a buffer of unspecified content.
func (a *arena) get() []byte {
	if len(a.free) == 0 {
		slab, err := pagemem.Map(slabBytes)
		if err != nil {
			panic(fmt.Sprintf("blockcache: no memory for the block cache: %v", err))
		}
		a.slabs = append(a.slabs, slab)
		for off := slabBytes - wal.BlockSize; off >= 0; off -= wal.BlockSize {
			a.free = append(a.free, slab[off:off+wal.BlockSize])
		}
	}
	b := a.free[len(a.free)-1]
	a.free = a.free[:len(a.free)-1]
	return b
}

// close gives everything back; no buffer may be used any more.
func (a *arena) close() {
	for _, s := range a.slabs {
		pagemem.Unmap(s)
	}
	a.slabs, a.free = nil, nil
}
