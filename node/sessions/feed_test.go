package sessions

import (
	"context"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"

	"dfs/blockstore"
	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/internal/client/feedconn"
	"dfs/internal/wire/lockpb"
	"dfs/lockserver"
	"dfs/tests/support/expect"
	"dfs/tests/support/fstest"
	"dfs/wal"
)

// soleLeader is the log of a cluster with one node.
type soleLeader struct {
	blockstore.Proposer
	mu    sync.Mutex
	state *blockstore.State
	index uint64
}

func (*soleLeader) ProveLeadership(context.Context) error { return nil }
func (*soleLeader) Leadership() blockstore.Leadership {
	return blockstore.Leadership{Self: true, Term: 1}
}

func (l *soleLeader) WatchLeadership(context.Context) <-chan blockstore.Leadership {
	changes := make(chan blockstore.Leadership, 1)
	changes <- l.Leadership()
	return changes
}

func (l *soleLeader) Propose(_ context.Context, cmd blockstore.Command) (blockstore.Result, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.index++
	result, _ := l.state.Apply(l.index, cmd)
	return result, nil
}

func (l *soleLeader) View(f func(*blockstore.State, uint64)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f(l.state, l.index)
}

var must = expect.NoError

// lead returns a service whose node leads until ctx ends.
func lead(ctx context.Context, t *testing.T) *feedService {
	locks, err := lockserver.NewServer(&soleLeader{state: blockstore.NewState()}, lockserver.Options{})
	must(t, err)
	go func() { _ = locks.Run(ctx) }()
	synctest.Wait()
	return &feedService{locks: locks}
}

type subscriber struct {
	grpc.ServerStream
	t       *testing.T
	replies int
}

func (s *subscriber) Context() context.Context { return s.t.Context() }

func (s *subscriber) Send(*lockpb.SubscribeResponse) error {
	s.replies++
	return nil
}

func TestAnIdleFeedSendsHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 4*feedconn.Heartbeat)
		defer cancel()
		s, stream := lead(ctx, t), &subscriber{t: t}
		if err := s.Subscribe(nil, stream); !errors.Is(err, errors.KindNotLeader) || stream.replies != 4 {
			t.Errorf("%v after %d replies", err, stream.replies)
		}
	})
}

// storeWithDirectory has the directory /d and the file /d/f.
func storeWithDirectory(t *testing.T) (store *fstest.Store, dir uint64) {
	ctx := t.Context()
	store = fstest.NewDisk(1 << 16).Open()
	t.Cleanup(store.Close)
	files, err := fs.New(fs.Options{OrphanInterval: -1})
	must(t, err)
	log, err := wal.NewWriter(store, wal.Options{})
	must(t, err)
	must(t, files.Attach(ctx, fs.Backend{Store: store, Clerk: fstest.NewLocks().NewClerk(store, files), Log: log}))
	e, err := files.Mkdir(ctx, &fs.Caller{}, fs.RootIno, "d", 0o755)
	must(t, err)
	_, err = files.Mknod(ctx, &fs.Caller{}, e.Attr.Ino, "f", syscall.S_IFREG, 0)
	must(t, err)
	must(t, files.Close(ctx))
	must(t, log.Close())
	return store, uint64(e.Attr.Ino)
}

func TestFeedResolvesAndLocates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, s := t.Context(), lead(t.Context(), t)
		store, ino := storeWithDirectory(t)
		s.read = store.Read
		dir, err := s.Resolve(ctx, &lockpb.ResolveRequest{Path: []byte("/d")})
		must(t, err)
		if at, err := s.Locate(ctx, dir); dir.GetIno() != ino || at.GetDir() != 1 || string(at.GetName()) != "d" {
			t.Errorf("%v is at %v: %v", dir, at, err)
		}
		refuses := func(path string, kind errors.Kind) {
			if _, err := s.Resolve(ctx, &lockpb.ResolveRequest{Path: []byte(path)}); !errors.Is(err, kind) {
				t.Errorf("%.20s: %v", path, err)
			}
		}
		refuses("/d/absent", errors.KindNotExist)
		refuses("/d/f", errors.KindNotDir)
		refuses(strings.Repeat("/d", pathBytesMax), errors.KindNameTooLong)
		if _, err := s.Locate(ctx, &lockpb.Directory{Ino: ino + 100}); !errors.Is(err, errors.KindNotExist) {
			t.Errorf("a free inode: %v", err)
		}
		s.read = func(context.Context, []blockstore.ReadSpan, uint64) ([]blockstore.ReadResult, uint64, error) {
			return nil, 0, errors.Of(errors.KindUnavailable)
		}
		refuses("/d", errors.KindUnavailable)
		if _, err := s.Locate(ctx, dir); !errors.Is(err, errors.KindUnavailable) {
			t.Errorf("a failed read: %v", err)
		}
	})
}
