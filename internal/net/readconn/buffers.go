package readconn

import (
	"math/bits"
	"runtime"
	"sync"

	"dfs/internal/base/pagemem"
	"dfs/internal/vocab/blockio"
)

// hugeClassMin is the first class whose buffers are huge pages. A disk fills those with a few segments instead of one
// for each block.
const hugeClassMin = 8

// bufferClass is a size of reply buffers: one page, and 2 to the power of the class blocks.
type bufferClass int

var freeBuffers = make([]sync.Pool, classOf(blockio.ReadBlocksMax)+1)

func classOf(blocks int) bufferClass { return bufferClass(bits.Len(uint(blocks - 1))) }

func (c bufferClass) bytes() int {
	n := pagemem.Page + blockio.BlockSize<<c
	if c >= hugeClassMin {
		n = (n + pagemem.HugePage - 1) / pagemem.HugePage * pagemem.HugePage
	}
	return n
}

// get returns an aligned buffer of unspecified content. The buffer is valid only while the pointer is reachable.
func (c bufferClass) get() *[]byte {
	if buffer, ok := freeBuffers[c].Get().(*[]byte); ok {
		return buffer
	}
	if c >= hugeClassMin {
		if mapped, err := pagemem.Map(c.bytes()); err == nil {
			buffer := new(mapped)
			runtime.AddCleanup(buffer, pagemem.Unmap, mapped)
			return buffer
		}
	}
	return new(pagemem.Make(c.bytes()))
}

func (c bufferClass) put(buffer *[]byte) { freeBuffers[c].Put(buffer) }

// BorrowResults returns room for the results of r, which is valid until release.
func (r Request) BorrowResults() (results []blockio.ReadResult, release func()) {
	class := classOf(r.Blocks())
	buffer := class.get()
	return r.Results((*buffer)[pagemem.Page:], *buffer), func() { class.put(buffer) }
}
