package fs

import "testing"

// TestZeroedTail: zeros behind the end of a page's last write-back are the kernel's until it has read the page anew, however long its drop takes.
// Since Linux 6.17, write-back zeroes a page beyond the file size that the kernel knows. Those zeros must not replace
// what another mount has appended.
func TestZeroedTail(t *testing.T) {
	k := &lockedPage{usualKernel{}, 0, make(chan struct{})}
	defer close(k.answered)
	m := newWorld(t, 1<<20).mount(Options{Invalidator: k})
	_, h := m.create(RootIno, "f")
	m.write(h, "old, added", 0)
	writeBack := func(page string) {
		_, err := m.Write(ctx, h, []byte(page), 0, WriteOptions{Kind: IOWriteBack, Position: AtOffset})
		m.must(err)
	}
	const page = "O\x00d,\x00A\x00\x00\x00\x00"
	writeBack("Old,")
	for _, want := range []string{"O\x00d, Added", page} {
		writeBack(page)
		if got := m.read(h, blockSize, 0); got != want {
			t.Errorf("the file holds %q, want %q", got, want)
		}
	}
}
