package copytree

import (
	"bytes"
	"math/rand/v2"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// slowFile takes a second for each write, and fails the one at failAt.
type slowFile struct {
	*os.File
	failAt int64
}

func (f slowFile) WriteAt(data []byte, off int64) (int, error) {
	if time.Sleep(time.Second); off == f.failAt {
		return 0, syscall.ENOSPC
	}
	return f.File.WriteAt(data, off)
}

func TestOverlappedCopy(t *testing.T) {
	data, source := make([]byte, 10*chunkBytes+5), t.TempDir()+"/source"
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	must(t, os.WriteFile(source, data, 0o600))
	for name, c := range map[string]struct {
		size, failAt, copied int64
		err                  error
	}{
		"all but the last chunk": {10 * chunkBytes, -1, 9 * chunkBytes, nil},
		"the source has shrunk":  {20 * chunkBytes, -1, 10*chunkBytes + 5, nil},
		"a failure in between":   {10 * chunkBytes, 3 * chunkBytes, 3 * chunkBytes, syscall.ENOSPC},
	} {
		synctest.Test(t, func(t *testing.T) {
			in, err := os.Open(source)
			must(t, err)
			out, err := os.Create(t.TempDir() + "/target")
			must(t, err)
			start := time.Now()
			err = transfer{in: in, out: slowFile{out, c.failAt}}.copyOverlapped(c.size)
			if took := time.Since(start); err != c.err || took > 5*time.Second {
				t.Errorf("%s: %v after %v", name, err, took)
			}
			must(t, in.Close())
			must(t, out.Close())
			if got, err := os.ReadFile(out.Name()); !bytes.Equal(got, data[:c.copied]) {
				t.Errorf("%s: the target's %d bytes are not the first %d: %v", name, len(got), c.copied, err)
			}
		})
	}
}
