package pagecoherence

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Loss identifies the end of one session. The zero value means that no session ended.
type Loss uint64

// voidFiles lists the files whose dirty pages may date from a session that ended. Other mounts may have written those
// files since. So their write-back is refused, which the kernel reports at the next msync or fsync.
type voidFiles struct {
	ever  atomic.Bool               // a session has ended
	began atomic.Pointer[time.Time] // the start of the last InvalidateAll

	mu    sync.Mutex
	last  Loss
	files map[uint64]*voidFile
	open  []uint64 // the files that were open at the last loss, sorted
}

type voidFile struct {
	loss    Loss // the invalidation after this loss ends the refusal
	refused bool
	ended   chan struct{}
}

// AwaitVoid precedes a GETATTR, with nothing locked. If the kernel discards the reply, read(2) goes on with the pages of
// the ended session, so those must be gone first. The wait is bounded, because their removal may wait for the cluster.
func (k *Kernel) AwaitVoid(ino uint64) {
	if ended := k.VoidEnded(ino); ended != nil {
		select {
		case <-ended:
		case <-time.After(time.Second):
		}
	}
}

// SessionLost refuses write-back of the open files until InvalidateAll has removed their pages.
func (k *Kernel) SessionLost(open []uint64) Loss {
	v := &k.void
	v.ever.Store(true)
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.files == nil {
		v.files = map[uint64]*voidFile{}
	}
	v.last++
	v.open = slices.Sorted(slices.Values(open))
	for _, ino := range open {
		v.files[ino] = &voidFile{loss: v.last, ended: make(chan struct{})}
	}
	return v.last
}

// VoidEnded returns a channel that is closed when the file's old pages have left the kernel, or nil if they have already.
// The channel stays open if another session ends first.
func (k *Kernel) VoidEnded(ino uint64) <-chan struct{} {
	k.void.mu.Lock()
	defer k.void.mu.Unlock()
	if f := k.void.files[ino]; f != nil && k.Invalidator != nil {
		return f.ended
	}
	return nil
}

// RefusesWriteBack reports whether a write-back of the file must fail.
func (k *Kernel) RefusesWriteBack(ino uint64) bool {
	k.void.mu.Lock()
	defer k.void.mu.Unlock()
	f := k.void.files[ino]
	if f != nil {
		f.refused = true
	}
	return f != nil
}

// InvalidateAll removes everything that the kernel holds of files and of the open inodes. An open inode may have no File,
// because a mapping is used without any request. The work runs in the background, since it may wait for requests that
// wait for the next session. Attributes go first: they never wait, and read(2) uses no page without them.
func (k *Kernel) InvalidateAll(files []*File, open []uint64, loss Loss) {
	inv := k.Invalidator
	if inv == nil {
		return
	}
	now := time.Now()
	k.void.began.Store(&now)
	all, isOpen := map[uint64]*File{}, map[uint64]bool{}
	for _, ino := range open {
		all[ino], isOpen[ino] = nil, true
	}
	for _, f := range files {
		all[f.ino] = f
	}
	go func() {
		for ino := range all {
			inv.DropAttr(ino)
		}
		for ino, f := range all {
			if isOpen[ino] {
				go k.invalidateOpen(ino, loss) // may wait for a READ, and must not delay the other files
			} else if f.pages.Load() {
				inv.DropData(ino, 0, 0)
			}
		}
		for ino, f := range all {
			if f == nil || f.names.Load() || f.renamed.Load() {
				inv.DropNames(ino)
			}
		}
	}()
}

func (k *Kernel) invalidateOpen(ino uint64, loss Loss) {
	k.Invalidator.DropData(ino, 0, 0)
	if k.void.end(ino, loss) {
		// A page that was filled and changed during the invalidation may have been refused. The kernel takes it for clean.
		k.Invalidator.DropData(ino, 0, 0)
	}
}

// recent reports whether an InvalidateAll began within the last d.
func (v *voidFiles) recent(d time.Duration) bool {
	began := v.began.Load()
	return began != nil && time.Since(*began) < d
}

func (v *voidFiles) wasOpen(ino uint64) bool {
	if !v.ever.Load() {
		return false
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	_, found := slices.BinarySearch(v.open, ino)
	return found
}

// end allows write-back of ino again, unless a later session has ended too. It reports whether any was refused.
func (v *voidFiles) end(ino uint64, loss Loss) (refused bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	f := v.files[ino]
	if f == nil || f.loss != loss {
		return false
	}
	delete(v.files, ino)
	close(f.ended)
	return f.refused
}
