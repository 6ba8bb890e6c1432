package fileserver

import (
	"testing"

	"dfs/fs"
)

// adapter is an Invalidator with all that a kernel's adapter can tell: no.
type adapter struct{ fs.Invalidator }

func (adapter) Knows(fs.Ino) bool { return false }
func (adapter) MapsDirect() bool  { return false }

// TestLateInvalidator: what the kernel's adapter tells reaches the file server.
func TestLateInvalidator(t *testing.T) {
	var l lateInvalidator
	if l.Knows(1) || !l.MapsDirect() {
		t.Error("without a kernel: an inode is known, or mappings are restricted")
	}
	l.to.Store(&kernel{adapter{}, nextNode})
	if l.Knows(1) || l.MapsDirect() {
		t.Error("what the adapter tells is lost")
	}
}

// sizeRecorder is an Invalidator that records the sizes that it is asked to raise.
type sizeRecorder struct {
	fs.Invalidator
	sizes map[fs.Ino]uint64
}

func (r sizeRecorder) RaiseSize(ino fs.Ino, size uint64) { r.sizes[ino] = size }

// TestLateInvalidatorRaisesSize: RaiseSize reaches the kernel's adapter. Without it, reads end early.
func TestLateInvalidatorRaisesSize(t *testing.T) {
	var l lateInvalidator
	l.RaiseSize(1, 10)
	r := sizeRecorder{sizes: map[fs.Ino]uint64{}}
	l.to.Store(&kernel{r, nextNode})
	l.RaiseSize(3, 30)
	if len(r.sizes) != 1 || r.sizes[4] != 30 {
		t.Errorf("the adapter was asked for %v", r.sizes)
	}
}

func nextNode(ino fs.Ino) fs.Ino { return ino + 1 }
