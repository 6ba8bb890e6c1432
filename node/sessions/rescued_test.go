package sessions

import (
	"context"
	"fmt"
	"path"
	"slices"
	"testing"
	"testing/synctest"

	"dfs/blockstore"
	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
	"dfs/tests/support/fstest"
	"dfs/wal"
)

// tree is a file system, and a service that has its blocks and no lock service.
type tree struct {
	t       *testing.T
	files   *fs.Server
	dirs    map[string]fs.Ino
	service service
	reads   int
}

func withTree(t *testing.T, test func(*tree)) {
	synctest.Test(t, func(t *testing.T) {
		store := fstest.NewDisk(1 << 16).Open()
		defer store.Close()
		files := expect.Value(fs.New(fs.Options{OrphanInterval: -1}))
		log := expect.Value(wal.NewWriter(store, wal.Options{}))
		clerk := fstest.NewLocks().NewClerk(store, files)
		must(t, files.Attach(t.Context(), fs.Backend{Store: store, Clerk: clerk, Log: log}))
		tr := &tree{t: t, files: files, dirs: map[string]fs.Ino{"/": fs.RootIno}}
		tr.service.read = func(ctx context.Context, spans []blockstore.ReadSpan, index uint64,
		) ([]blockstore.ReadResult, uint64, error) {
			tr.reads++
			return store.Read(ctx, spans, index)
		}
		test(tr)
		must(t, files.Close(t.Context()))
		must(t, log.Close())
	})
}

// mkdir makes the missing directories of a path with this owner and mode.
func (tr *tree) mkdir(dir string, uid, mode uint32) fs.Ino {
	if _, exists := tr.dirs[dir]; !exists {
		parent := tr.mkdir(path.Dir(dir), uid, mode)
		e := expect.Value(tr.files.Mkdir(tr.t.Context(), &fs.Caller{UID: uid}, parent, path.Base(dir), mode))
		tr.dirs[dir] = e.Attr.Ino
	}
	return tr.dirs[dir]
}

func (tr *tree) rescued() (dirs []string) {
	must(tr.t, tr.files.SyncAll(tr.t.Context()))
	tr.reads = 0
	for _, d := range expect.Value(tr.service.Rescued(tr.t.Context(), nil)).GetDirectories() {
		dirs = append(dirs, fmt.Sprintf("/%s/%d", d.GetFolder(), d.GetUid()))
	}
	slices.Sort(dirs)
	return dirs
}

func (tr *tree) expect(want ...string) {
	tr.t.Helper()
	if got := tr.rescued(); !slices.Equal(got, want) {
		tr.t.Errorf("got %q, want %q", got, want)
	}
}

func TestRescuedUntilEachUsersDirectoryIsEmpty(t *testing.T) {
	withTree(t, func(tr *tree) {
		tr.expect()
		tr.mkdir("/dfs-rescued/1000", 0, 0o755)
		tr.expect()
		tr.mkdir("/dfs-rescued/1000/monday", 1000, 0o700)
		tr.mkdir("/dfs-rescued/0/monday", 0, 0o700)
		tr.expect("/dfs-rescued/0", "/dfs-rescued/1000")
		must(tr.t, tr.files.Rmdir(tr.t.Context(), &fs.Caller{}, tr.dirs["/dfs-rescued/1000"], "monday"))
		tr.expect("/dfs-rescued/0")
	})
}

func TestRescuedSkipsWhatNoMountMade(t *testing.T) {
	withTree(t, func(tr *tree) {
		expect.Value(tr.files.Symlink(tr.t.Context(), &fs.Caller{}, fs.RootIno, "dfs-rescued", "dfs-rescued-2"))
		tr.mkdir("/dfs-rescued-2/1000/monday", 1000, 0o755)
		tr.mkdir("/dfs-rescued-3/1000/monday", 0, 0o775)
		for _, name := range []string{"secret", "007", "-1", "4294967296", "7"} {
			tr.mkdir("/dfs-rescued-6/"+name+"/monday", 0, 0o755)
		}
		expect.Value(tr.files.Symlink(tr.t.Context(), &fs.Caller{}, tr.dirs["/dfs-rescued-6"], "8", "7"))
		tr.expect("/dfs-rescued-6/7")
	})
}

func TestRescuedIsBounded(t *testing.T) {
	withTree(t, func(tr *tree) {
		for i := range 2000 {
			tr.mkdir(fmt.Sprint("/other-", i), 0, 0o755)
		}
		tr.expect()
		if tr.reads > 1+2*unusedNamesMax {
			tr.t.Errorf("a large root without a rescue folder costs %d reads", tr.reads)
		}
		for uid := range rescuedMax + 1 {
			tr.mkdir(fmt.Sprintf("/dfs-rescued/%d/monday", uid), 0, 0o755)
		}
		tr.mkdir("/dfs-rescued-2/0/monday", 0, 0o755)
		if got := tr.rescued(); len(got) != rescuedMax {
			tr.t.Errorf("got %q", got)
		}
	})
}

func TestFailedReadIsNoEmptyRescueFolder(t *testing.T) {
	var s service
	s.read = func(context.Context, []blockstore.ReadSpan, uint64) ([]blockstore.ReadResult, uint64, error) {
		return nil, 0, errors.Of(errors.KindUnavailable)
	}
	if reply, err := s.Rescued(t.Context(), nil); !errors.Is(err, errors.KindUnavailable) {
		t.Errorf("got %v, %v", reply, err)
	}
}
