package fs

import (
	"testing"
	"testing/synctest"
	"time"
)

// The store takes no record of the writer for a second. The reader must wait that long for the lock.
func TestARevokeWaitsForTheFlush(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1<<20)
		writer, reader := w.mount(Options{}), w.mount(Options{})
		_, written := writer.create(RootIno, "f")
		writer.write(written, "old", 0)
		writer.must(writer.Fsync(ctx, written, false))
		read := h0(t, reader, "f")

		writer.store.Hold(true)
		defer writer.store.Hold(false)
		writer.write(written, "new", 0)
		time.AfterFunc(time.Second, func() { writer.store.Hold(false) })

		if got := reader.read(read, 3, 0); got != "new" {
			t.Errorf("read %q after another server's write had returned", got)
		}
	})
}
