package rescue

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"reflect"
	"slices"
	"syscall"
	"testing"
	"testing/cryptotest"
	"time"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/unsent"
	"dfs/internal/vocab/away"
	"dfs/tests/support/expect"
	"dfs/tests/support/golden"
)

var (
	sampleOrigin  = unsent.Origin{Cluster: "c1", FileSystem: "f1"}
	sampleSecret  = []byte("of the store")
	sampleChanges = storedChanges{[]Restriction{{Ino: 7, Wider: []Access{{Mode: 0o755}},
		Wanted: Access{Mode: 0o700, DefaultACL: layout.ACL{{Tag: layout.ACLOther}}}}}}
)

// sampleFiles returns a file and a note, as readFile makes them.
func sampleFiles() []*file {
	in := &layout.Inode{Ino: 4096, Mode: syscall.S_IFREG | 0o640, UID: 5, Nlink: 1, Size: blockSize + 4}
	f := &file{
		in:     expect.Value(layout.DecodeInode(in.Ino, in.Encode())),
		path:   &place{ino: in.Ino, name: "a\xff", parent: &place{ino: layout.RootIno}},
		parts:  []part{{span: span{0, blockSize}}, {span{blockSize, in.Size}, []byte("text"), true}},
		xattrs: map[string][]byte{"user.\xff": {1}},
		loss:   &loss{name: "then", folders: map[uint32]folder{}},
		bytes:  fileBytes + 4, writer: User{5, 6}, links: []Entry{{layout.RootIno, "a\xff"}},
		versions: []version{{size: blockSize}, {ctime: layout.Time{Sec: 2, Nsec: 3}, size: in.Size}}, complete: 1,
	}
	note := newNote(f.writer, []Move{{Ino: 8, From: []Entry{{9, "b\xff"}}, To: "/c"}}, time.Unix(10, 11))
	note.loss = f.loss
	return []*file{f, note}
}

func sampleBundle() []byte {
	var b bytes.Buffer
	expect.Value(writeBundle(&b, sampleOrigin, nil, sampleChanges, sampleFiles()))
	return b.Bytes()
}

// readSample returns the number of files that can be read, each of which must be right, and the last error.
func readSample(t *testing.T, b []byte) (whole int, failure error) {
	r, err := unsent.NewReader(bytes.NewReader(b), int64(len(b)), sampleSecret)
	if err != nil {
		return 0, err
	}
	var changes storedChanges
	if failure = r.JSON(&changes); failure == nil && !reflect.DeepEqual(changes, sampleChanges) {
		t.Fatalf("got %+v", changes)
	}
	for _, want := range sampleFiles() {
		switch got, err := readFile(r, map[string]*loss{}); {
		case err != nil:
			failure = err
		case !reflect.DeepEqual(got, want):
			t.Fatalf("got %+v, want %+v", got, want)
		default:
			whole++
		}
	}
	return whole, failure
}

func TestBundleGolden(t *testing.T) {
	b := sampleBundle()
	golden.Check(t, "bundle-v1.hex", b)
	// Release 0.8 wrote U+FFFD as an escape, which is the same JSON.
	for _, b := range [][]byte{b, golden.Read(t, "bundle-v1-escaped.hex")} {
		if whole, err := readSample(t, b); whole != 2 || err != nil {
			t.Errorf("%d files, %v", whole, err)
		}
	}
}

func TestEncryptedBundleGolden(t *testing.T) {
	cryptotest.SetGlobalRandom(t, 1)
	var out bytes.Buffer
	expect.Value(writeBundle(&out, sampleOrigin, sampleSecret, sampleChanges, sampleFiles()))
	b := out.Bytes()
	golden.Check(t, "bundle-v2.hex", b)
	if whole, err := readSample(t, b); whole != 2 || err != nil || bytes.Contains(b, []byte("text")) {
		t.Fatalf("%d files, %v: %q", whole, err, b)
	}
	r := expect.Value(unsent.NewReader(bytes.NewReader(b), int64(len(b)), []byte("of another store")))
	if !r.IsLocked || r.Files != 2 || r.Cluster != sampleOrigin.Cluster || r.Paths != nil {
		t.Errorf("another secret gives %+v", r)
	}
	if whole, _ := readSample(t, b[:len(b)-1]); whole != 1 {
		t.Errorf("a bundle that is cut short gives %d files", whole)
	}
	for at := range b {
		b[at] ^= 0x10
		if _, err := readSample(t, b); err == nil {
			t.Fatalf("a flip at %d is not noticed", at)
		}
		b[at] ^= 0x10
	}
}

func TestBundleShowsEachFlip(t *testing.T) {
	b := sampleBundle()
	data := bytes.Index(b, []byte("text"))
	for at := range b {
		b[at] ^= 0x10
		whole, err := readSample(t, b)
		b[at] ^= 0x10
		want := errors.KindCorrupt
		if at < 8 {
			want = errors.KindForeign
		} else if at < 12 {
			want = errors.KindTooNew
		}
		if !errors.Is(err, want) || at == data && whole != 1 {
			t.Fatalf("after a flip at %d: %d files, %v", at, whole, err)
		}
	}
}

// smallDisk takes as many bytes as its capacity.
type smallDisk []byte

func (d *smallDisk) Write(b []byte) (int, error) {
	n := min(len(b), cap(*d)-len(*d))
	*d = append(*d, b[:n]...)
	if n < len(b) {
		return n, syscall.ENOSPC
	}
	return n, nil
}

func TestBundleOnAFullDiskHasWhatItsWriterCounts(t *testing.T) {
	for room := range len(sampleBundle()) {
		disk := make(smallDisk, 0, room)
		written, err := writeBundle(&disk, sampleOrigin, nil, sampleChanges, sampleFiles())
		if whole, cut := readSample(t, disk); whole != written || err == nil || cut == nil {
			t.Fatalf("with %d bytes: %d files written (%v), %d read (%v)", room, written, err, whole, cut)
		}
	}
}

func loadedSpool(dir string) *Spool {
	s := NewSpool(New(away.RescueOptions{HeldBytesMax: 1}, slog.New(slog.DiscardHandler)),
		away.UnsentOptions{SaveTo: dir, LoadFrom: []string{dir}, Cluster: func() string { return sampleOrigin.Cluster }})
	s.Load(sampleOrigin.FileSystem, sampleSecret)
	return s
}

func TestSpoolPassesOnOnlyWhatStillWaits(t *testing.T) {
	dir := t.TempDir()
	bundle, err := loadedSpool(dir).write(unsent.Create, storedChanges{}, sampleFiles())
	expect.NoError(t, err)
	bundle.Close()
	path := bundle.Path
	load := func(when string, want int) *Spool {
		s := loadedSpool(dir)
		if got := len(s.r.files()); got != want || s.r.IsFull() {
			t.Fatalf("%s: %d files, want %d; full: %v", when, got, want, s.r.IsFull())
		}
		return s
	}
	expect.NoError(t, os.Chmod(path, 0o602))
	load("if others may write", 0)
	expect.NoError(t, os.Chmod(path, 0o600))
	s := load("at first", 2)
	load("beside another mount", 0)
	s.r.finish(t.Context(), s.r.files()[:1], map[string]int{})
	s.Finish()
	s.loaded[0].Close()
	s = load("after a crash", 2)
	s.r.finish(t.Context(), s.r.files()[:1], map[string]int{})
	s.Save()
	s = load("after an orderly end", 1)
	s.r.finish(t.Context(), s.r.files(), map[string]int{})
	s.Finish()
	expect.Names(t, dir)
}

// reusedInode is a restored cluster that has given an inode's number to another file of the same user.
type reusedInode struct {
	Session
	in layout.Inode
}

func (r reusedInode) Read(context.Context, uint64, []byte, uint64, uint64) (Data, error) {
	return Data{Inode: &r.in, Bytes: slices.Repeat([]byte{1}, blockSize)}, nil
}

func TestCopyTakesNothingFromAReusedInode(t *testing.T) {
	f := sampleFiles()[0]
	cluster := reusedInode{in: *f.in}
	cluster.in.Btime.Sec++
	c := copying{worker: &worker{Session: cluster, interlock: &Interlock{}}, f: f}
	expect.NoError(t, c.addDurable(t.Context(), f.parts[0].span))
	if len(c.pending) > 0 || c.suffix != away.ChangedSuffix {
		t.Errorf("the copy has %d bytes, and the suffix %q", len(c.pending), c.suffix)
	}
}

func TestBundleKeepsAFileSuspect(t *testing.T) {
	f := sampleFiles()[0]
	f.isSuspect = true
	var b bytes.Buffer
	expect.Value(writeBundle(&b, sampleOrigin, nil, sampleChanges, []*file{f}))
	r := expect.Value(unsent.NewReader(bytes.NewReader(b.Bytes()), int64(b.Len()), nil))
	expect.Value(r.Frame())
	if got := expect.Value(readFile(r, map[string]*loss{})); !got.isSuspect {
		t.Errorf("got %+v", got)
	}
}
