package copytree

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"dfs/tests/support/expect"
)

var sourceTime = time.Unix(1e9, 0)

func writeDated(t *testing.T, path, content string, modified time.Time) {
	t.Helper()
	must(t, os.WriteFile(path, []byte(content), 0o644))
	must(t, os.Chtimes(path, modified, modified))
}

// update runs cp -auT.
func update(t *testing.T, source string, target Path) error {
	options := Options{Archive: true, Update: true, NoTargetDirectory: true, Messages: io.Discard}
	return Copy(t.Context(), []Path{{Local(), source}}, target, options)
}

func TestWhatUpdateKeeps(t *testing.T) {
	start := strings.Repeat("longer than the buffer", 50_000)
	source, target := t.TempDir()+"/f", t.TempDir()+"/f"
	writeDated(t, source, start+"end", sourceTime)
	for name, c := range map[string]struct {
		content     string
		newerBy     time.Duration
		kept, fails bool
	}{
		"older":                 {content: start + "old", newerBy: -time.Second},
		"as old":                {content: start + "new", kept: true},
		"edited":                {content: start + "new", newerBy: time.Second, kept: true},
		"extended":              {content: start + "ending", newerBy: time.Second, kept: true},
		"edited and shorter":    {content: start + "ex", newerBy: time.Second, kept: true, fails: true},
		"cut short":             {content: start + "en", newerBy: time.Second},
		"cut short in one tick": {content: start},
		"only created":          {newerBy: time.Second},
	} {
		for _, preserve := range []bool{false, true} {
			modified := sourceTime.Add(c.newerBy)
			writeDated(t, target, c.content, modified)
			options := Options{Update: true, Preserve: preserve, Messages: io.Discard}
			err := Copy(t.Context(), []Path{{Local(), source}}, Path{Local(), target}, options)
			got := expect.ReadFile(t, target)
			kept := got == c.content && expect.Value(os.Stat(target)).ModTime().Equal(modified)
			copied := got == start+"end"
			if kept != c.kept || copied == c.kept || (err != nil) != c.fails {
				t.Errorf("%s, with Preserve %v: kept %v, copied %v, error %v", name, preserve, kept, copied, err)
			}
		}
	}
}

func TestUpdateOpensNoFinishedFileAndLinksToIt(t *testing.T) {
	source, target := numberedTree(t, 7), t.TempDir()
	must(t, os.Link(source+"/d00/000", source+"/link"))
	must(t, update(t, source, Path{Local(), target}))
	must(t, os.Remove(target+"/link"))
	must(t, update(t, source, Path{&hookedFS{beforeOpen: func(string) error { return syscall.EIO }}, target}))
	expect.Names(t, target, "d00", "d01", "link")
	if !os.SameFile(expect.Value(os.Stat(target+"/link")), expect.Value(os.Stat(target+"/d00/000"))) {
		t.Error("the hard link is a file of its own")
	}
}

// withoutChmod ends each copy in the middle of its attributes.
type withoutChmod struct{ localFS }

func (withoutChmod) Chmod(string, os.FileMode) error { return syscall.EIO }

func TestUpdateFinishesTheAttributes(t *testing.T) {
	source, target := t.TempDir(), t.TempDir()
	writeDated(t, source+"/file", "whole", sourceTime)
	must(t, syscall.Mkfifo(source+"/fifo", 0o644))
	must(t, os.Chtimes(source+"/fifo", sourceTime, sourceTime))
	for _, name := range []string{"/file", "/fifo"} {
		if update(t, source+name, Path{withoutChmod{}, target + name}) == nil {
			t.Fatal("the first copy has succeeded")
		}
		must(t, update(t, source+name, Path{Local(), target + name}))
		got, want := expect.Value(os.Stat(target+name)), expect.Value(os.Stat(source+name))
		if got.Mode() != want.Mode() || !got.ModTime().Equal(sourceTime) {
			t.Errorf("%s has the mode %v and the time %v", name, got.Mode(), got.ModTime())
		}
	}
}

// coarseFS rounds times down to a multiple of tick, as FAT does.
type coarseFS struct {
	hookedFS
	tick time.Duration
}

func (c *coarseFS) withDir(string) FS { return c }

func (c *coarseFS) Lchtimes(name string, atime, mtime time.Time) error {
	return c.localFS.Lchtimes(name, atime, mtime.Truncate(c.tick))
}

func TestUpdateWithCoarseTimes(t *testing.T) {
	for _, tick := range []time.Duration{time.Nanosecond, 100, 10 * time.Millisecond, time.Second, 2 * time.Second} {
		source, target := t.TempDir(), t.TempDir()
		var copied sync.Map
		disk := &coarseFS{tick: tick, beforeOpen: func(name string) error {
			copied.Store(filepath.Base(name), true)
			return nil
		}}
		late := sourceTime.Add(2*time.Second - 1)
		writeDated(t, source+"/a-same", "old", late)
		writeDated(t, source+"/b-newer", "old", sourceTime)
		writeDated(t, source+"/c-shorter", "old", sourceTime)
		writeDated(t, source+"/d-same", "old", late)
		must(t, update(t, source, Path{disk, target}))

		copied.Clear()
		writeDated(t, source+"/b-newer", "new", sourceTime.Add(tick))
		writeDated(t, source+"/c-shorter", "n", sourceTime.Add(1))
		must(t, update(t, source, Path{disk, target}))
		expect.Content(t, target+"/b-newer", "new")
		expect.Content(t, target+"/c-shorter", "n")
		for _, name := range []string{"a-same", "d-same"} {
			_, isCopied := copied.Load(name)
			if modified := expect.Value(os.Stat(target + "/" + name)).ModTime(); isCopied || !modified.Equal(late.Truncate(tick)) {
				t.Errorf("with a tick of %v, %s has the time %v; copied again: %v", tick, name, modified, isCopied)
			}
		}
	}
}
