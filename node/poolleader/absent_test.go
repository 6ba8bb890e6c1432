package poolleader_test

import (
	"context"
	"net"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/fileserver"
	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/internal/net/cluster"
	"dfs/internal/wire/poolpb"
	"dfs/internal/wire/quotapb"
	"dfs/internal/wire/snapshotpb"
	"dfs/tests/support/simdisk"
	"dfs/tests/support/tier"
)

// laptop is a full mount of a site, with a link of its own.
type laptop struct {
	*fileserver.FileServer
	site    *site
	session blockstore.Session

	mu    sync.Mutex
	conns []net.Conn
	isCut bool
}

// withLaptop runs test with a laptop that reserves so many blocks at a time.
func (s *site) withLaptop(batch uint64, test func(*laptop)) {
	l := &laptop{site: s}
	client, err := cluster.Dial([]string{"a:1", "b:1", "c:1"}, cluster.Options{Dialer: l.dial})
	s.must(err)
	defer client.Close()
	began := time.Now()
	l.FileServer, err = fileserver.Open(s.t.Context(), client, fileserver.Options{Name: "laptop", MayBeAbsent: true,
		FS: fs.Options{ReserveBatch: batch}, Clock: func() time.Duration { return time.Since(began) }})
	s.must(err)
	l.session = l.Clerk().Session()
	defer func() {
		l.setCut(false)
		time.Sleep(10 * time.Second)
		s.must(l.Close(s.t.Context()))
	}()
	test(l)
}

func (l *laptop) dial(ctx context.Context, addr string) (net.Conn, error) {
	l.mu.Lock()
	isCut := l.isCut
	l.mu.Unlock()
	if isCut {
		return nil, syscall.ENETUNREACH
	}
	conn, err := l.site.dial(ctx, addr)
	if err == nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.conns = append(l.conns, conn)
	}
	return conn, err
}

func (l *laptop) setCut(isCut bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.isCut = isCut
	for _, conn := range l.conns {
		_ = conn.Close() // it may be closed already
	}
	l.conns = nil
}

// leave makes the laptop absent. The site's file server has the lock of the root directory by then.
func (l *laptop) leave() {
	l.site.must(l.site.write("before the gap", 0))
	l.site.remove("before the gap")
	l.site.must(l.SyncAll(l.site.t.Context()))
	l.setCut(true)
	time.Sleep(15 * time.Second)
}

// create makes an empty file, for which the laptop reserves a batch.
func (l *laptop) create() {
	ctx := l.site.t.Context()
	_, h, _, err := l.Create(ctx, nil, fs.RootIno, "of the laptop", 0o644, syscall.O_RDWR)
	l.site.must(err)
	l.site.must(l.Release(ctx, h))
}

// takeSlots gets a grant that the laptop's mover does not know, and so does not end.
func (l *laptop) takeSlots(number uint64, slots uint32) error {
	conn, err := l.site.client.Conn(l.site.leader() + ":1")
	l.site.must(err)
	_, err = poolpb.NewPoolClient(conn).Grant(l.site.t.Context(), &poolpb.GrantRequest{
		Writer: uint64(l.session.Writer), Token: l.session.Token[:], Number: number, Slots: slots})
	return err
}

func (l *laptop) wantFenced(want bool, after string) {
	s := l.site
	s.t.Helper()
	var isLive bool
	s.nodes[s.leader()].Replica().View(func(state *blockstore.State, _ uint64) { _, isLive = state.Writer(l.session.Writer) })
	if isLive == want {
		s.t.Fatalf("after %s, fenced is %v", after, !isLive)
	}
}

// smallFile is too small for the pool.
const smallFile = 32 << 10

// writeSmallFiles writes so many bytes in all.
func (s *site) writeSmallFiles(prefix string, size int) error {
	ctx := s.t.Context()
	for i := range size / smallFile {
		_, h, _, err := s.files.Create(ctx, nil, fs.RootIno, prefix+strconv.Itoa(i), 0o644, syscall.O_RDWR)
		if err != nil {
			return err
		}
		_, err = s.files.Write(ctx, h, make([]byte, smallFile), 0, fs.WriteOptions{})
		s.must(s.files.Release(ctx, h))
		if err != nil {
			return err
		}
	}
	return nil
}

func TestAnAbsentMountsReservationGoesToAWriterInNeed(t *testing.T) {
	run(t, []int{30, 30}, func(s *site, _ map[string]*simdisk.Disk) {
		s.withLaptop(350, func(l *laptop) { // of 2,048 blocks; a small file takes 9
			l.create()
			l.leave()
			s.must(s.writeSmallFiles("first", 160*smallFile))
			l.wantFenced(false, "writes that fit")
			s.must(s.writeSmallFiles("second", 45*smallFile))
			l.wantFenced(true, "writes into its reservation")
		})
	})
}

func TestAnAbsentMountsAllowanceGoesToAWriterInNeed(t *testing.T) {
	run(t, []int{30, 30}, func(s *site, _ map[string]*simdisk.Disk) {
		conn, err := s.client.Conn(s.leader() + ":1")
		s.must(err)
		_, err = quotapb.NewQuotasClient(conn).Set(s.t.Context(), &quotapb.SetRequest{Path: []byte("/"), Files: new(int64(42))})
		s.must(err)
		s.withLaptop(16, func(l *laptop) {
			l.create() // takes an eighth of the other 40 files too
			l.leave()
			s.must(s.writeSmallFiles("first", 34*smallFile))
			l.wantFenced(false, "files that fit")
			s.must(s.writeSmallFiles("second", 5*smallFile))
			l.wantFenced(true, "files in its allowance")
		})
	})
}

func TestAnAbsentMountsSlotsGoToAWriterInNeed(t *testing.T) {
	tier.Slow(t)
	run(t, []int{30, 30}, func(s *site, _ map[string]*simdisk.Disk) {
		s.withLaptop(16, func(l *laptop) {
			for number := uint64(1); !errors.Is(l.takeSlots(number, 256), errors.KindNoSpace); number++ {
			}
			l.leave()
			s.must(s.write("small", mib))
			time.Sleep(time.Minute)
			l.wantFenced(false, "a write that the store takes")
			s.must(s.write("large", 12*mib))
			l.wantFenced(true, "a write that needs the pool")
		})
	})
}

func TestOnlyUrgentPoolWorkEndsAnAbsence(t *testing.T) {
	run(t, []int{30, 30, 30}, func(s *site, _ map[string]*simdisk.Disk) {
		s.withLaptop(16, func(l *laptop) {
			s.must(s.write("film", mib))
			before := s.idle()
			s.must(l.takeSlots(1, 16))
			l.leave()
			conn, err := s.client.Conn(s.leader() + ":1")
			s.must(err)
			_, err = snapshotpb.NewSnapshotsClient(conn).Create(s.t.Context(), &snapshotpb.CreateRequest{Name: "s"})
			s.must(err)
			_, err = s.arrange(&poolpb.ArrangeRequest{Parity: 1})
			s.must(err)
			time.Sleep(time.Minute)
			l.wantFenced(false, "a snapshot, an activation and a conversion")
			_, err = s.admin().Drain(s.t.Context(), &poolpb.DrainRequest{Disks: s.ids(before, l.grantedNode())})
			s.must(err)
			time.Sleep(10 * time.Second)
			l.wantFenced(true, "a drain")
			s.idle()
			s.verify()
		})
	})
}

// grantedNode returns a node that has a copy of the only grant's segment.
func (l *laptop) grantedNode() (node string) {
	l.site.nodes[l.site.leader()].Replica().View(func(state *blockstore.State, _ uint64) {
		tab := state.Pool()
		disk, _ := tab.Disk(tab.Segment(tab.Grants[0].Segment).Copies[0].Disk)
		node = disk.Node
	})
	return node
}
