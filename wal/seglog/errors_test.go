package seglog

import (
	stderrors "errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/internal/base/errors"
	"dfs/tests/support/smalldisk"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// After one failed write no call reaches the disk, and each tells of that failure.
func TestDeadLogRefusesAll(t *testing.T) {
	d := newFakeDisk(1)
	l := mustOpen(t, "fake", crashOptions(d, 1))
	appendN(t, l, 1, 3, 0, 100)
	d.failAt = d.site + 1
	failed := l.Append([]Entry{{Index: 4}})
	_, get := l.Get(1)
	_, prefix := l.Prefix(1, 8)
	_, run := l.Run(1, 4, Block)
	for i, err := range []error{failed, get, prefix, run, l.Append([]Entry{{Index: 4}}), l.TruncateFront(2), l.TruncateBack(2), l.Reset()} {
		if !stderrors.Is(err, errInjected) {
			t.Errorf("call %d: %v", i, err)
		}
	}
	if d.site != d.failAt {
		t.Errorf("%d changes of the disk behind the one that failed", d.site-d.failAt)
	}
}

type noRemoval struct{ FS }

func (noRemoval) Remove(string) error { return errInjected }

// A free file that has to go and cannot fails the opening, and costs no entry.
func TestFreeFileCannotBeRemoved(t *testing.T) {
	for why, change := range map[string]func(*fakeDisk, *Options){
		"another size": func(_ *fakeDisk, o *Options) { o.SegmentBytes *= 2 },
		"no room":      func(d *fakeDisk, o *Options) { d.size = 2 * o.SegmentBytes },
	} {
		d := newFakeDisk(1)
		o := crashOptions(d, 1)
		l := mustOpen(t, "fake", o)
		appendN(t, l, 1, 3, 0, 100)
		l.fillSpare()
		must(t, l.Close())
		change(d, &o)
		o.FS = noRemoval{d}
		if _, err := Open("fake", o); !errors.Is(err, errors.KindIO) || !strings.Contains(err.Error(), freePrefix) || d.opened != 0 {
			t.Errorf("%s: %v; %d files stay open", why, err, d.opened)
		}
		o.FS = d
		check(t, mustOpen(t, "fake", o), 1, 3, 0, 100)
	}
}

// A directory that cannot hold a log is named with the host's reason, and is not left locked.
func TestUnusableDirectory(t *testing.T) {
	for reason, spoil := range map[error]func(dir string) error{
		unix.ENOTDIR:   func(dir string) error { return os.WriteFile(dir, nil, 0o600) },
		unix.ENOTEMPTY: func(dir string) error { return os.MkdirAll(filepath.Join(dir, probeName, "x"), 0o700) },
		unix.EROFS: func(dir string) error {
			return stderrors.Join(os.Mkdir(dir, 0o700), unix.Mount("", filepath.Dir(dir), "", unix.MS_REMOUNT|unix.MS_RDONLY, ""))
		},
	} {
		dir := filepath.Join(smalldisk.New(t, "1m"), "log")
		must(t, spoil(dir))
		for range 2 {
			if _, err := Open(dir, still()); !errors.Is(err, errors.KindIO) || !stderrors.Is(err, reason) || !strings.Contains(err.Error(), dir) {
				t.Errorf("%v: %v", reason, err)
			}
		}
	}
}

// A directory that is gone is not an empty one, nor is a file that fails.
func TestHostErrorsAreTold(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	fs, err := OpenDir(dir, true)
	must(t, err)
	defer fs.Close()
	f, err := fs.Open("f", true)
	must(t, err)
	must(t, f.Close())
	if _, err := f.Size(); !stderrors.Is(err, os.ErrClosed) {
		t.Error("size:", err)
	}
	if err := f.WriteDurable(make([]byte, Block), 0); !stderrors.Is(err, os.ErrClosed) {
		t.Error("write:", err)
	}
	must(t, os.RemoveAll(dir))
	if _, err := fs.List(); !stderrors.Is(err, os.ErrNotExist) {
		t.Error("list:", err)
	}
	if _, err := fs.FreeBytes(); !stderrors.Is(err, os.ErrNotExist) {
		t.Error("free bytes:", err)
	}
}

func TestHeaderThatMakesNoSense(t *testing.T) {
	for _, h := range []header{
		{seq: 1, segBytes: Block},
		{seq: 1, segBytes: testSegment + 1},
		{seq: 1, segBytes: segmentBytesLimit + Block},
		{seq: 1, segBytes: testSegment, prevSeq: 1},
	} {
		buf := make([]byte, Block)
		h.encode(buf)
		if _, _, err := decodeHeader("x", buf); !errors.Is(err, errors.KindCorrupt) {
			t.Errorf("%+v: %v", h, err)
		}
	}
}

func TestBufferWithoutMemory(t *testing.T) {
	var b buffer
	_, err := b.grow(Block)
	must(t, err)
	if _, err := b.grow(1 << 60); !errors.Is(err, errors.KindNoMemory) || b.held.Load() != 0 {
		t.Errorf("%v; it holds %d bytes", err, b.held.Load())
	}
}
