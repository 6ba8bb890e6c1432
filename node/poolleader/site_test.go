package poolleader_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"log/slog"
	"math/rand/v2"
	"net"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/test/bufconn"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/fileserver"
	"dfs/fs"
	"dfs/internal/net/cluster"
	"dfs/internal/wire/poolpb"
	"dfs/node"
	"dfs/node/storage"
	"dfs/pool/report"
	"dfs/tests/support/pooltest"
	"dfs/tests/support/simdisk"
	"dfs/wal/seglog"
)

const mib = 1 << 20

// site is five members and a file server, with production's wiring, in virtual time.
type site struct {
	t         *testing.T
	dir       string
	founders  map[blockstore.NodeID]string
	listeners sync.Map
	nodes     map[string]*node.Node
	stores    map[string]*simdisk.Disk
	drives    map[string]*pooltest.Drive // under the pool disks
	client    *cluster.Cluster
	files     *fileserver.FileServer
	sizes     map[string]int
	punched   int         // bytes at the start of each file
	lags      atomic.Bool // replies between nodes take nodeLag, and so does a commit

	eraseAfter time.Duration // of the nodes that start from now on; 0 is the default
}

func newDisk(bytes int) *simdisk.Disk {
	d := simdisk.New(simdisk.NewPower(rand.New(rand.NewPCG(1, 1))))
	d.SetRoom(bytes / 4096)
	return d
}

// run starts the nodes a to e, of which the first ones get a disk each, and enables a pool with two copies.
func run(t *testing.T, diskMiB []int, test func(s *site, disks map[string]*simdisk.Disk)) {
	runOn(t, simdisk.Accounting{}, diskMiB, test)
}

// runOn is run with another file system on the pool disks.
func runOn(t *testing.T, accounting simdisk.Accounting, diskMiB []int, test func(*site, map[string]*simdisk.Disk)) {
	synctest.Test(t, func(t *testing.T) {
		s := &site{t: t, dir: t.TempDir(), nodes: map[string]*node.Node{}, stores: map[string]*simdisk.Disk{},
			founders: map[blockstore.NodeID]string{"a": "a:1", "b": "b:1", "c": "c:1", "d": "d:1", "e": "e:1"},
			sizes:    map[string]int{}, drives: map[string]*pooltest.Drive{}}
		disks := map[string]*simdisk.Disk{}
		for i, id := range []string{"a", "b", "c", "d", "e"} {
			if s.stores[id] = newDisk(1 << 30); i < len(diskMiB) {
				disks[id] = newDisk(diskMiB[i] * mib)
				disks[id].SetAccounting(accounting)
			}
			s.start(id, disks[id])
		}
		defer time.Sleep(time.Minute) // lets Raft's timers end
		defer s.stop("a", "b", "c", "d", "e")
		s.dialClient()
		defer func() { s.client.Close() }()
		s.await("the disks", func(p report.Pool) bool { return len(p.Nodes) == len(disks) })
		_, err := s.arrange(&poolpb.ArrangeRequest{Settings: &poolpb.ConfigureRequest{Enable: true, Copies: 2, HealAfterSeconds: 20}})
		s.must(err)
		s.files = s.mount()
		defer func() { s.must(s.files.Close(t.Context())) }()
		test(s, disks)
	})
}

func (s *site) dialClient() {
	var err error
	s.client, err = cluster.Dial([]string{"a:1", "b:1", "c:1"}, cluster.Options{Dialer: s.dial})
	s.must(err)
}

func (s *site) must(err error) {
	if s.t.Helper(); err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) dial(ctx context.Context, addr string) (net.Conn, error) {
	if l, ok := s.listeners.Load(addr); ok {
		return l.(*bufconn.Listener).DialContext(ctx)
	}
	return nil, syscall.ECONNREFUSED
}

const nodeLag = 20 * time.Millisecond

type nodeConn struct {
	net.Conn
	lags *atomic.Bool
}

func (c nodeConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if err == nil && c.lags.Load() {
		time.Sleep(nodeLag)
	}
	return n, err
}

func (s *site) dialAsNode(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := s.dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return nodeConn{Conn: conn, lags: &s.lags}, nil
}

func (s *site) start(id string, disk *simdisk.Disk) {
	s.startWith(id, simdisk.Mounts{"/disk": disk})
}

func (s *site) startWith(id string, disks simdisk.Mounts) {
	listener, store := bufconn.Listen(64<<10), s.stores[id]
	s.listeners.Store(id+":1", listener)
	s.drives[id] = new(pooltest.Drive)
	opt := node.Options{ID: blockstore.NodeID(id), Listen: id + ":1", Data: filepath.Join(s.dir, id),
		Bootstrap: s.founders, EraseAfter: cmp.Or(s.eraseAfter, storage.DefaultEraseAfter),
		LogKind: raftstore.LogSeg, CapacityBlocks: 8 * mib / 4096, Logger: slog.New(slog.DiscardHandler),
		Limits: raftstore.Limits{CommitTimeout: 500 * time.Millisecond, CheckpointBytes: 4 * mib,
			TrailingBytes: mib, ScrubPause: -1},
		Fatal: func(err error) { s.t.Errorf("node %s: %v", id, err) },
		Host: node.Host{Listen: func(string) (net.Listener, error) { return listener, nil }, Dial: s.dialAsNode,
			Volume: simdisk.Volume{Disk: store}, Disks: s.drives[id].Under(disks),
			Seg: seglog.Options{SegmentBytes: mib, SpareAfter: 32 << 10, FS: simdisk.Log{Disk: store}}}}
	for path, disk := range disks {
		if disk != nil {
			opt.Disks = append(opt.Disks, path)
		}
	}
	var err error
	s.nodes[id], err = node.Start(opt)
	s.must(err)
}

func (s *site) stop(ids ...string) {
	for _, id := range ids {
		if n := s.nodes[id]; n != nil {
			delete(s.nodes, id)
			s.must(n.Close(s.t.Context()))
		}
	}
}

func (s *site) mount() *fileserver.FileServer {
	began := time.Now()
	files, err := fileserver.Open(s.t.Context(), s.client,
		fileserver.Options{Name: "test", Clock: func() time.Duration { return time.Since(began) }})
	s.must(err)
	return files
}

func (s *site) admin() poolpb.PoolAdminClient {
	conn, err := s.client.Conn(s.leader() + ":1")
	s.must(err)
	return poolpb.NewPoolAdminClient(conn)
}

func (s *site) leader() string {
	for range 100 {
		for id, n := range s.nodes {
			if n.Replica().Leadership().Self {
				return id
			}
		}
		time.Sleep(200 * time.Millisecond)
	}
	s.t.Fatal("no leader")
	return ""
}

// await returns the first status that done accepts, within a minute.
func (s *site) await(what string, done func(report.Pool) bool) report.Pool {
	s.t.Helper()
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		var p report.Pool
		out, err := s.admin().Status(s.t.Context(), &poolpb.StatusRequest{Flush: true})
		if err == nil && json.Unmarshal(out.Report, &p) == nil && done(p) {
			return p
		}
		if time.Since(began) > time.Minute {
			s.t.Fatalf("waited for %s: %s, %v", what, out.GetReport(), err)
		}
	}
}

func (s *site) idle() report.Pool {
	s.t.Helper()
	return s.await("an idle pool", func(p report.Pool) bool { return p.Idle })
}

func (s *site) awaitDisk(node string, state report.DiskState) report.Pool {
	s.t.Helper()
	return s.await(node+" "+string(state), func(p report.Pool) bool { return diskOf(p, node).State == state })
}

func diskOf(p report.Pool, node string) report.Disk {
	for _, n := range p.Nodes {
		if n.ID == node {
			return n.Disks[0]
		}
	}
	return report.Disk{}
}

func (s *site) ids(p report.Pool, nodes ...string) (ids []uint64) {
	for _, node := range nodes {
		id, err := strconv.ParseUint(diskOf(p, node).ID, 16, 64)
		s.must(err)
		ids = append(ids, id)
	}
	return ids
}

func content(name string, size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8(sha256.Sum256([]byte(name))).Read(b)
	return b
}

func (s *site) write(name string, size int) error {
	ctx, data := s.t.Context(), content(name, size)
	_, h, _, err := s.files.Create(ctx, nil, fs.RootIno, name, 0o644, syscall.O_RDWR)
	s.must(err)
	defer func() { s.must(s.files.Release(ctx, h)) }()
	for at := 0; at < size; at += mib / 4 {
		if _, err := s.files.Write(ctx, h, data[at:at+mib/4], uint64(at), fs.WriteOptions{}); err != nil {
			return err
		}
		s.sizes[name] = at + mib/4
	}
	return nil
}

func (s *site) remove(name string) {
	s.must(s.files.Unlink(s.t.Context(), nil, fs.RootIno, name))
	delete(s.sizes, name)
}

// verify reads all files through an empty cache.
func (s *site) verify() {
	s.t.Helper()
	ctx, files := s.t.Context(), s.mount()
	defer func() { s.must(files.Close(ctx)) }()
	for name, size := range s.sizes {
		entry, err := files.Lookup(ctx, nil, fs.RootIno, name)
		s.must(err)
		h, _, err := files.Open(ctx, nil, entry.Attr.Ino, syscall.O_RDONLY)
		s.must(err)
		got := make([]byte, size)
		for at := 0; at < size; at += mib / 4 {
			_, err = files.Read(ctx, h, got[at:at+mib/4], uint64(at), fs.ReadOptions{})
			s.must(err)
		}
		want := content(name, size)
		clear(want[:s.punched])
		if s.must(files.Release(ctx, h)); !bytes.Equal(got, want) {
			s.t.Fatalf("%s has changed", name)
		}
	}
}
