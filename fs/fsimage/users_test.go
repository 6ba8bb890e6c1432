package fsimage_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"dfs/backup/extract"
	"dfs/blockstore"
	"dfs/blockstore/device"
	"dfs/fileserver/backlog"
	"dfs/fs"
	"dfs/fs/fsimage"
	"dfs/fs/fsimage/diff"
	"dfs/fs/fsimage/logical"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/node/sessions"
	"dfs/pool/slot"
	"dfs/recovery/diskuse"
	"dfs/recovery/salvage"
	"dfs/recovery/snaprestore"
	"dfs/tests/support/expect"
	"dfs/tests/support/fstest"
	"dfs/wal"
	"dfs/wal/seglog"
)

var must = expect.NoError

// The views of a cluster.
const (
	full  blockstore.View = 1 // has the files, and the damage
	empty blockstore.View = 2 // has only the root
)

// cluster has two snapshots, and a stopped node whose store has the first one.
type cluster struct {
	*testing.T
	disks [3]*fstest.Disk // by view
	inos  map[string]uint64
	store string
}

// newCluster has these files:
//
//	/small          an inline directory, with the directory "below"
//	/wide           a directory with blocks, and 41 names; one is the directory "below"
//	/stored         one piece in the store, with an extended attribute in a block
//	/pooled         one piece in the pool
//	/link           a symbolic link whose target is in a block
func newCluster(t *testing.T) cluster {
	ctx, disk, root := t.Context(), fstest.NewDisk(1<<16), &fs.Caller{}
	c := cluster{T: t, disks: [3]*fstest.Disk{fstest.NewDisk(1), disk}, inos: map[string]uint64{"/": uint64(fs.RootIno)}}
	c.mount(disk, fs.Options{}, func(*fs.Server) {})
	c.disks[empty] = disk.Clone()
	c.mount(disk, fs.Options{}, func(files *fs.Server) {
		for _, dir := range []string{"/small", "/small/below", "/wide", "/wide/below"} {
			parent := fs.Ino(c.inos[filepath.Dir(dir)])
			c.inos[dir] = uint64(expect.Value(files.Mkdir(ctx, root, parent, filepath.Base(dir), 0o755)).Attr.Ino)
		}
		for i := range 40 {
			expect.Value(files.Mknod(ctx, root, fs.Ino(c.inos["/wide"]), fmt.Sprintf("%080d", i), syscall.S_IFREG|0o644, 0))
		}
		for _, name := range []string{"stored", "pooled"} {
			e, h, _, err := files.Create(ctx, root, fs.RootIno, name, 0o644, syscall.O_RDWR)
			must(t, err)
			expect.Value(files.Write(ctx, h, bytes.Repeat([]byte{1}, slot.PieceBytes), 0, fs.WriteOptions{}))
			must(t, files.Release(ctx, h))
			c.inos["/"+name] = uint64(e.Attr.Ino)
		}
		must(t, files.SetXattr(ctx, root, fs.Ino(c.inos["/stored"]), "user.long", bytes.Repeat([]byte{2}, 4000), 0))
		link := expect.Value(files.Symlink(ctx, root, fs.RootIno, "link", strings.Repeat("x", 4000)))
		c.inos["/link"] = uint64(link.Attr.Ino)
	})
	disk.EnablePool(1 << 16)
	c.mount(disk, fs.Options{Pool: disk.PoolClient}, func(files *fs.Server) {
		must(t, files.MovePieces(ctx, []slot.Owner{{Ino: c.inos["/pooled"]}}, false))
	})
	return c
}

// mount runs one session on a disk.
func (c cluster) mount(disk *fstest.Disk, options fs.Options, use func(*fs.Server)) {
	options.OrphanInterval = -1
	files, store := expect.Value(fs.New(options)), disk.Open()
	defer store.Close()
	log, clerk := expect.Value(wal.NewWriter(store, wal.Options{})), fstest.NewLocks().NewClerk(store, files)
	must(c, files.Attach(c.Context(), fs.Backend{Store: store, Clerk: clerk, Log: log}))
	use(files)
	must(c, files.Close(c.Context()))
	must(c, clerk.Close(c.Context()))
	must(c, log.Close())
}

func (c cluster) Snapshots(context.Context) ([]blockstore.Snapshot, error) {
	return []blockstore.Snapshot{{View: full}, {View: empty}}, nil
}

func (c cluster) At(v blockstore.View) blockstore.Reader {
	store := c.disks[v].Open()
	store.Close() // reads need no goroutine
	return store
}

func (c cluster) Changes(_ context.Context, from, to blockstore.View, after *blockstore.ChunkID,
) ([]blockstore.Change, *blockstore.ChunkID, error) {
	page, next := fstest.Changes(c.disks[from], c.disks[to], after)
	return page, next, nil
}

func (c cluster) Diff(ctx context.Context, q blockstore.DiffQuery) (blockstore.DiffPage, error) {
	return fstest.Diff(ctx, c, q)
}

func (c cluster) logical() logical.Store { return logical.Store{Reader: c, Pool: c.disks[full].Pool()} }

func (c cluster) openDevice() *device.Device {
	return expect.Value(device.Open(filepath.Join(c.store, "blocks"),
		device.Options{NodeID: "a", ClusterID: "c", Create: true, Logger: slog.New(slog.DiscardHandler)}))
}

// saveStore writes the node's store. If unreadable is not nil, the block that begins with it then fails its checksum.
func (c cluster) saveStore(unreadable []byte) {
	var record wal.Record
	c.disks[full].Each(func(at wal.Addr, data []byte) {
		record.Ranges = append(record.Ranges, wal.Range{Addr: at, Data: data})
	})
	d := c.openDevice()
	must(c, d.Apply(1, &record))
	_, finish, err := d.Checkpoint(blockstore.NewState().Encode())
	must(c, err)
	must(c, finish())
	must(c, d.Close())
	log := expect.Value(seglog.Open(filepath.Join(c.store, "raft", "log"), seglog.Options{SegmentBytes: 1 << 20}))
	must(c, log.Close())
	head := make([]byte, 4<<20) // the block files are sparse, and far longer
	must(c, filepath.WalkDir(c.store, func(path string, e os.DirEntry, err error) error {
		if err != nil || unreadable == nil || !e.Type().IsRegular() {
			return err
		}
		file := expect.Value(os.OpenFile(path, os.O_RDWR, 0))
		n, _ := file.ReadAt(head, 0)
		if at := bytes.Index(head[:n], unreadable); at >= 0 {
			expect.Value(file.WriteAt([]byte{^unreadable[0]}, int64(at)))
		}
		return file.Close()
	}))
}

// harm is what has happened to a block.
type harm int

const (
	rotten harm = iota // it fails its checksum on every replica
	wrong              // it has a wrong byte under a valid checksum
	zeroed             // it has only zeros under a valid checksum
)

// damaged returns a copy of the cluster with damage in one block.
func (c cluster) damaged(t *testing.T, at wal.Addr, h harm) cluster {
	c.T = t
	c.store = t.TempDir()
	disk := c.disks[full].Clone()
	c.disks[full] = disk
	var unreadable []byte
	switch h {
	case rotten:
		disk.Rot(at)
		unreadable = disk.Block(at)
	case wrong:
		disk.Flip(at)
	case zeroed:
		disk.Zero(at)
	}
	c.saveStore(unreadable)
	return c
}

func (c cluster) check(want reports) {
	for _, name := range slices.Sorted(maps.Keys(users)) {
		if got := outcome(users[name](c)); got != want[name] {
			c.Errorf("%s reports %q, want %q", name, got, want[name])
		}
	}
}

// users return in short what each user of stored files reports.
var users = map[string]func(cluster) ([]string, error){
	"backup": cluster.backup, "backlog": cluster.backlog, "diff": cluster.diff, "du": cluster.du,
	"extract": cluster.extract, "restore": cluster.restore, "salvage": cluster.salvage, "sessions": cluster.sessions,
}

// outcome joins a user's report with the kind of its error.
func outcome(report []string, err error) string {
	switch {
	case errors.Is(err, errors.KindCorrupt):
		report = append(report, "fails")
	case errors.Is(err, errors.KindTimeout): // a read that does not ask for damage waits for an intact replica
		report = append(report, "times out")
	case err != nil:
		report = append(report, err.Error())
	}
	return strings.Join(report, ", ")
}

// quotedPaths collects the paths with which notices begin, without extract's destination "x".
func quotedPaths(paths *[]string) flow.Reporter {
	return flow.Reporter{Notice: func(text string) {
		if strings.HasPrefix(text, `"`) {
			*paths = append(*paths, strings.TrimPrefix(strings.Split(text, `"`)[1], "x"))
		}
	}}
}

// backup reads all blocks, and returns the files of which it has skipped a part.
func (c cluster) backup() (lacking []string, _ error) {
	var skipped []wal.Span
	store, buffer := c.logical(), make([]byte, logical.ReadBlocksMax*wal.BlockSize)
	store.Skip = func(span wal.Span) error {
		skipped = append(skipped, span)
		return nil
	}
	err := store.Changes(c.Context(), 0, full, nil, func(change blockstore.Change) error {
		return store.Read(c.Context(), full, []wal.Span{change.Span()}, buffer)
	})
	store.NameSkipped(c.Context(), full, skipped, quotedPaths(&lacking))
	return lacking, err
}

func (c cluster) backlog() ([]string, error) {
	d := c.openDevice()
	defer func() { must(c, d.Close()) }()
	ignore := func(slot.Owner) error { return nil }
	totals, err := new(backlog.Scanner).Scan(c.Context(), d, backlog.Policy{Rested: 1}, ignore)
	return []string{fmt.Sprint(totals.Due, " blocks due")}, err
}

func (c cluster) diff() ([]string, error) {
	paths := 0
	if err := diff.Diff(c.Context(), c, full, empty, diff.Options{}, func(diff.Difference) error {
		paths++
		return nil
	}); err != nil {
		return nil, err
	}
	return []string{fmt.Sprint(paths, " paths")}, nil
}

func (c cluster) du() ([]string, error) {
	dirs, err := diskuse.Directories(c.Context(), c.logical(), "/", full)
	if err != nil {
		return nil, err
	}
	return []string{fmt.Sprint(dirs[0].Files, " files")}, nil
}

// extract reads a backup that has the same damage as the snapshot.
func (c cluster) extract() (report []string, _ error) {
	backup := func(ctx context.Context, span wal.Span, f func(fsimage.Extent) error) error {
		data := make([]byte, span.Count*wal.BlockSize)
		if err := c.logical().Read(ctx, full, []wal.Span{span}, data); err != nil {
			return err
		}
		return f(fsimage.Extent{Kind: fsimage.Data, Span: span, Data: data})
	}
	result, err := extract.Run(c.Context(), backup, "/", filepath.Join(c.TempDir(), "x"), quotedPaths(&report))
	return append(report, fmt.Sprint(result.Files, " names")), err
}

// restore brings the files of the damaged snapshot back into the empty file system.
func (c cluster) restore() (failed []string, _ error) {
	r, err := snaprestore.Plan(c.Context(), snaprestore.Options{Store: c.logical(), Old: full, Now: empty, Path: "/"})
	if err != nil {
		return nil, err
	}
	var report snaprestore.Report
	c.mount(c.disks[empty].Clone(), fs.Options{}, func(files *fs.Server) { report, err = r.Run(c.Context(), files) })
	for _, f := range report.Failures {
		failed = append(failed, f.Path)
	}
	if err != nil {
		return failed, err
	}
	return append(failed, fmt.Sprint(report.Restored, " paths")), nil
}

// salvage has no pool disks, and does not report that it therefore lacks the pooled file.
func (c cluster) salvage() (losses []string, _ error) {
	report, err := salvage.Run(c.Context(), salvage.Options{Store: c.store, Dest: filepath.Join(c.TempDir(), "x")})
	if err != nil {
		return nil, err
	}
	for _, l := range report.NotWhole {
		if !strings.Contains(l.Reason, "no pool disk") {
			losses = append(losses, string(l.State)+" "+l.Path)
		}
	}
	if strings.Contains(strings.Join(report.Warnings, ""), "superblock") {
		losses = append(losses, "warns")
	}
	return append(losses, fmt.Sprint(report.Whole, " whole")), nil
}

// sessions returns the paths that it finds of two directories.
func (c cluster) sessions() (paths []string, _ error) {
	for _, dir := range []string{"/small/below", "/wide/below"} {
		if path := sessions.DirectoryPath(c.Context(), c.At(full).Read, c.inos[dir]); path != nil {
			paths = append(paths, string(path))
		}
	}
	return paths, nil
}
