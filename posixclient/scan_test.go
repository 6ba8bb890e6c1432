package posixclient

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	dfsfs "dfs/fs"
	"dfs/fs/filerpc"
	"dfs/internal/client/fileconn"
)

// attrCounter counts the attributes that a node gives.
type attrCounter struct {
	filerpc.FileSystem
	lookups, listed atomic.Int64
}

func (c *attrCounter) Lookup(ctx context.Context, who *dfsfs.Caller, dir dfsfs.Ino, name string) (dfsfs.Entry, error) {
	c.lookups.Add(1)
	return c.FileSystem.Lookup(ctx, who, dir, name)
}

func (c *attrCounter) ReadDir(ctx context.Context, h dfsfs.Handle, cookie uint64, plus bool,
	yield func(dfsfs.DirEntry) bool,
) error {
	return c.FileSystem.ReadDir(ctx, h, cookie, plus, func(e dfsfs.DirEntry) bool {
		if e.Entry != nil {
			c.listed.Add(1)
		}
		return yield(e)
	})
}

func scanFor(c *Client, path string, id fileconn.DirID, text string) (all []fileconn.Found, _ error) {
	matches := func(name string) bool { return strings.Contains(name, text) }
	scan := fileconn.Scan{Path: path, Dir: id, PageEntries: 16, Matches: matches}
	err := c.Scan(scan, func(_ *File, page []fileconn.Found) error {
		all = append(all, page...)
		return nil
	})
	return all, err
}

func TestScanAsksOnlyForTheAttributesOfMatches(t *testing.T) {
	var counter attrCounter
	w := newWorld(t, 1, filerpc.Options{Open: func(context.Context) (filerpc.FileSystem, error) { return &counter, nil }})
	counter.FileSystem = &w.nodes[0].hook
	c := w.client()
	must(t, c.Mkdir("/dir", 0o755))
	for i := range 40 {
		name := fmt.Sprint("file", i)
		must(t, c.WriteFile("/dir/"+name, []byte(name), 0o644))
	}
	top, err := scanFor(c, "/", fileconn.DirID{}, "file")
	if err != nil || len(top) != 1 || top[0].Info != nil {
		t.Fatalf("the root has %+v: %v", top, err)
	}
	for _, test := range []struct {
		text                  string
		found                 int
		lookupsMax, listedMax int64
	}{
		{text: "none"},
		{text: "file17", found: 1, lookupsMax: 3},
		{text: "file", found: 40, lookupsMax: 2, listedMax: 42},
	} {
		counter.lookups.Store(0)
		counter.listed.Store(0)
		found, err := scanFor(c, "/dir", top[0].Dir, test.text)
		must(t, err)
		lookups, listed := counter.lookups.Load(), counter.listed.Load()
		if len(found) != test.found || lookups > test.lookupsMax || listed > test.listedMax {
			t.Errorf("%+v: found %d with %d lookups and %d listed attributes", test, len(found), lookups, listed)
		}
		for _, e := range found {
			if e.Info.Size() != int64(len(e.Name)) {
				t.Errorf("%s has %d bytes", e.Name, e.Info.Size())
			}
		}
	}
	_, err = scanFor(c, strings.Repeat("/dir", pathMax), top[0].Dir, "none")
	want(t, "a long path", err, syscall.ENAMETOOLONG)
}
