package coherence

import (
	"bytes"
	"fmt"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
)

// testAsyncAppend: the kernel sends all parts of a long AIO append at once, and they must land in its order.
func testAsyncAppend(t *testing.T, dirs []string) {
	const partBytes, parts, appends = 1 << 20, 8, 3
	aio, data := harness.NewAIO(t), harness.Aligned(parts*partBytes)
	for i := range data {
		data[i] = byte(i / partBytes)
	}
	for i, dir := range dirs {
		path := fmt.Sprint(dir, "/", i)
		fd := openUntilEnd(t, path, unix.O_CREAT|unix.O_WRONLY|unix.O_APPEND|unix.O_DIRECT)
		for range appends {
			expect.Value(aio.Write(fd, data, 0))
		}
		if got := expect.Value(os.ReadFile(path)); !bytes.Equal(got, bytes.Repeat(data, appends)) {
			var order []byte
			for at := 0; at < len(got); at += partBytes {
				order = append(order, got[at])
			}
			t.Errorf("%s has its parts in the order %v", path, order)
		}
	}
}
