package overlay

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"dfs/tests/support/expect"
	"dfs/tests/support/tier"
)

func newDir(t *testing.T, original []byte) (d *Dir, scratchDir string) {
	dir, scratchDir := t.TempDir(), t.TempDir()
	expect.WriteFile(t, filepath.Join(dir, "file"), string(original))
	d = expect.Value(New(dir, scratchDir))
	t.Cleanup(func() { expect.NoError(t, d.Close()) })
	return d, scratchDir
}

func TestFileActsLikeASliceOfBytes(t *testing.T) {
	const pagesInAll = 24
	random := rand.New(rand.NewPCG(tier.Seed(t), 0))
	randomBytes := func(n int) []byte {
		b := make([]byte, n)
		_, _ = rand.NewChaCha8([32]byte{byte(random.Int()), byte(random.Int())}).Read(b)
		return b
	}
	for range 20 {
		original := randomBytes(pagesInAll*pageBytes*2/3 + 100)
		d, scratchDir := newDir(t, original)
		f, want := expect.Value(d.Open("file", false)), make([]byte, pagesInAll*pageBytes)
		copy(want, original)
		for range 60 {
			unit := []int{1, pageBytes}[random.IntN(2)]
			off := random.IntN(len(want)/unit) * unit
			n := random.IntN(min(len(want)-off, 6*pageBytes)/unit+1) * unit
			switch got := randomBytes(n); random.IntN(3) {
			case 0:
				expect.NoError(t, f.WriteAt(got, int64(off)))
				copy(want[off:], got)
			case 1:
				expect.NoError(t, f.Punch(int64(off), int64(n)))
				clear(want[off : off+n])
			default:
				expect.NoError(t, f.ReadAt(got, int64(off)))
				if !bytes.Equal(got, want[off:off+n]) {
					t.Fatalf("%d bytes at %d differ", n, off)
				}
			}
		}
		if d.end > pagesInAll*pageBytes {
			t.Errorf("the scratch file has %d bytes, so it does not reuse its pages", d.end)
		}
		expect.NoError(t, f.Close())
		expect.Content(t, filepath.Join(d.Path, "file"), string(original))
		expect.Names(t, scratchDir)
	}
}

func TestNewFileExistsOnlyInTheOverlay(t *testing.T) {
	d, _ := newDir(t, nil)
	if _, err := d.Open("new", false); !os.IsNotExist(err) {
		t.Errorf("a missing file opens with %v", err)
	}
	f, got := expect.Value(d.Open("new", true)), []byte("?????")
	expect.NoError(t, f.Punch(0, 1<<40))
	expect.NoError(t, f.WriteAt([]byte("abc"), 1<<30))
	expect.NoError(t, f.ReadAt(got, 1<<30-1))
	if size := expect.Value(f.Size()); string(got) != "\x00abc\x00" || size != 1<<30+3 {
		t.Errorf("the file has %q, and %d bytes", got, size)
	}
	expect.Names(t, d.Path, "file")
}
