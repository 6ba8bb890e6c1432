package fs

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"unsafe"

	"dfs/fs/internal/contents"
	"dfs/fs/layout"
	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
)

// The replicas store whatever a file server commits. These checks keep a fault of its memory from reaching them:
//
//	what                                   when                       against
//	a cached inode or block of metadata    an operation uses it       its checksum since it entered the cache
//	a changed directory block or pointer   before the commit          its decoder, unless it was damaged before
//	the addresses of a record              before the commit          the operation's inodes
//	a changed inode                        before the commit          its decoder
//
// Damage in the store cannot fail the first three, so they end the session: see failCheck. It can fail the last: if a
// file has a name and a link count of 0, an unlink leaves an invalid count. So that check only refuses the operation.

// cachedInode is an atomic pointer to an inode, with a checksum.
type cachedInode struct{ p atomic.Pointer[summedInode] }

type summedInode struct {
	in  *layout.Inode
	sum uint32
}

// Load returns the inode, or nil, without a check.
func (c *cachedInode) Load() *layout.Inode {
	if s := c.p.Load(); s != nil {
		return s.in
	}
	return nil
}

// Store takes an inode that never changes again, or nil.
func (c *cachedInode) Store(in *layout.Inode) {
	if in == nil {
		c.p.Store(nil)
		return
	}
	c.p.Store(&summedInode{in, inodeSum(in)})
}

var sumBuffers = sync.Pool{New: func() any { return new([blockSize]byte) }}

// inodeSum reads the struct in place, because each operation needs several sums and an encoding fills a whole block.
// Only an encoding shows the extended attributes.
func inodeSum(in *layout.Inode) uint32 {
	if !in.HasXattrs() {
		fields := unsafe.Slice((*byte)(unsafe.Pointer(in)), unsafe.Sizeof(*in))
		return crc.Update(crc.Checksum(fields), in.Inline)
	}
	block := sumBuffers.Get().(*[blockSize]byte)
	defer sumBuffers.Put(block)
	in.EncodeInto(block[:])
	return crc.Checksum(block[:])
}

// verify ends the session if n's cached inode has changed by itself.
func (c *inodeCache) verify(n *node) error {
	s := n.in.p.Load()
	if s == nil || s.in == freedInode {
		return nil
	}
	if s.in.Ino != n.ino || s.sum != inodeSum(s.in) {
		return c.ss.failCheck(fmt.Errorf("the cached inode %d does not match its checksum", n.ino))
	}
	return nil
}

// verify checks an operation before anything shows it.
func (t *tx) verify() error {
	for _, ti := range t.inodes {
		if err := t.ss.nodes.verify(ti.n); err != nil {
			return err
		}
	}
	if err := t.verifyBlocks(); err != nil {
		return t.ss.failCheck(err)
	}
	for _, ti := range t.inodes {
		if ti.freed {
			continue
		}
		var decoded layout.Inode
		if err := decoded.Checker().DecodeInPlace(ti.n.ino, ti.encoded); err != nil {
			t.ss.s.log.Error("a change was refused, because it would leave an invalid inode", "file", t.ss.guard.path(ti.n.ino), "cause", err)
			return errors.New(errors.KindIO, "the change would leave an invalid inode: %v", err)
		}
	}
	return nil
}

func (t *tx) verifyBlocks() error {
	if t.kind == txUnchecked {
		return nil
	}
	for _, ti := range t.inodes {
		if err := t.blocks.Verify(ti.new); err != nil {
			return err
		}
	}
	return contents.VerifyAddresses(&t.op, func(owner uint64) bool {
		return slices.ContainsFunc(t.inodes, func(ti txInode) bool { return ti.n.ino == owner })
	})
}
