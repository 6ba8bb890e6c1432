package pagecoherence

import (
	"sync"
	"sync/atomic"
)

// Invalidator removes things from the kernel's caches. The file server's Invalidator states what each call waits for.
type Invalidator interface {
	DropData(ino, off, length uint64)
	DropAttr(ino uint64)
	DropNames(dir uint64)
}

// Kernel describes the kernel of one file server. Its fields do not change after the first use.
type Kernel struct {
	// Invalidator is nil if the file server has no kernel, as when it serves thin clients.
	Invalidator Invalidator
	// RaiseSize makes the kernel's size of a file at least size, and reports whether it has done so. It waits for
	// no request.
	RaiseSize func(ino, size uint64) bool
	// DiscardReplies makes the kernel discard the attributes of a file in the replies in flight. It never waits, and reports
	// whether it has done so.
	DiscardReplies func(ino uint64) bool
	PageSize       PageSize
	// MayDirty reports whether the file has a descriptor through which its pages can turn dirty.
	MayDirty func(ino uint64) bool
	// IsOpen reports whether the file has a descriptor or a mapping.
	IsOpen func(ino uint64) bool

	void voidFiles
}

// File is what the kernel may hold of one inode. Init must be called before any other method.
type File struct {
	kernel *Kernel
	ino    uint64

	gate      gate
	fills     fillLog
	tails     zeroedTails
	gaps      gapState
	handOvers handOvers
	attrState attrState
	size      sizeState
	receipts  receiptList
	ownWrites ownWrites
	replying  sync.RWMutex // see DelayReplies

	// The kernel may have cached these since the last revoke.
	pages, names, attrs atomic.Bool
	// renamed: a rename has moved cached entries of this directory. They stay valid under their new names.
	renamed atomic.Bool
	// voidPages: the kernel may have pages from a session that ended. The next open invalidates them.
	voidPages atomic.Bool
}

// Init binds f to an inode. With locked, the file server holds the inode's lock but has lost its record of the inode.
// The kernel may then hold anything.
func (f *File) Init(k *Kernel, ino uint64, locked bool) {
	f.kernel, f.ino, f.gate.pageSize = k, ino, k.PageSize
	if k.void.wasOpen(ino) { // the kernel has the attributes from a session that ended
		f.attrState.revoked()
		f.size.set(WholeFile)
	}
	if locked {
		f.pages.Store(true)
		f.names.Store(true)
		f.attrs.Store(true)
		f.voidPages.Store(k.void.ever.Load())
	}
}

// Created notes that the inode is new, so the kernel has no pages or names of it.
func (f *File) Created() {
	f.pages.Store(false)
	f.names.Store(false)
	f.attrState.reset()
	f.size.set(Span{})
}

// NotePages notes that the kernel keeps pages of the file.
func (f *File) NotePages() { f.pages.Store(true) }

// NoteAttrs notes that the kernel may keep the file's attributes.
func (f *File) NoteAttrs() { f.attrs.Store(true) }

// NoteNames notes that the kernel may keep names of the directory.
func (f *File) NoteNames() { f.names.Store(true) }

// NoteRename notes that the kernel moves a cached name out of the directory or into it.
func (f *File) NoteRename() { f.renamed.Store(true) }

// HasPages reports whether the kernel may have pages of the file.
func (f *File) HasPages() bool { return f.pages.Load() }

// MayHaveDirtyPages reports whether a mapping may have changed pages that the kernel has not written back.
func (f *File) MayHaveDirtyPages() bool {
	return f.kernel.Invalidator != nil && f.pages.Load() && f.kernel.MayDirty(f.ino)
}

// KeepPagesAtOpen reports whether an open may keep the cached pages. Pages that were filled under the Shared lock must
// go once they can turn dirty.
func (f *File) KeepPagesAtOpen() bool {
	unsafe := f.kernel.MayDirty(f.ino) && !f.holdsExclusive()
	return !f.voidPages.Swap(false) && f.pages.Load() && !unsafe
}
