package davd

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/crypto/bcrypt"
	"google.golang.org/grpc"

	"dfs/fs"
	"dfs/fs/filerpc"
	dfserrors "dfs/internal/base/errors"
	"dfs/internal/client/config"
	"dfs/internal/net/cluster"
	"dfs/posixclient"
	"dfs/tests/support/filetest"
	"dfs/tests/support/fstest"
	"dfs/tests/support/historytest"
	"dfs/wal"
)

// world is a share of a file service in memory, with the files from/new and to/old.
type world struct {
	*testing.T
	disk    *fstest.Disk
	locks   *fstest.Locks
	service *filerpc.Server
	other   *posixclient.Client
	log     strings.Builder
}

func newWorld(t *testing.T) *world {
	w := &world{T: t, disk: fstest.NewDisk(1 << 20), locks: fstest.NewLocks()}
	files, err := fs.New(fs.Options{OrphanInterval: -1, RootMode: 0o777})
	w.must(err)
	store := w.disk.Open()
	log, err := wal.NewWriter(store, wal.Options{})
	w.must(err)
	w.must(files.Attach(t.Context(), fs.Backend{Store: store, Clerk: w.locks.NewClerk(store, files), Log: log}))
	t.Cleanup(func() { _ = errors.Join(files.Close(context.Background()), log.Close()) })
	w.service = filerpc.NewServer(filerpc.Options{Open: func(context.Context) (filerpc.FileSystem, error) { return filetest.WithoutSnapshots(files), nil }})
	w.other = w.dial(func(string) error { return nil })
	w.write("from/new")
	w.write("to/old")
	return w
}

func (*world) Info() cluster.Info { return cluster.Info{Node: "a", ClusterID: "one"} }

// dial returns a client whose requests fail if before does.
func (w *world) dial(before func(method string) error) *posixclient.Client {
	var mu sync.Mutex
	intercept := func(ctx context.Context, request any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
		mu.Lock()
		defer mu.Unlock()
		if err := before(path.Base(info.FullMethod)); err != nil {
			return nil, err
		}
		return next(ctx, request)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	w.must(err)
	server := grpc.NewServer(append(cluster.ServerOptions(nil), grpc.ChainUnaryInterceptor(intercept))...)
	w.service.Register(server)
	cluster.Register(server, w)
	historytest.Register(server)
	go func() { _ = server.Serve(listener) }()
	w.Cleanup(server.Stop)
	client, err := posixclient.Dial(w.Context(), []string{listener.Addr().String()}, posixclient.Options{Config: config.None})
	w.must(err)
	w.Cleanup(func() { _ = client.Close() })
	return client
}

// transfer copies or moves /from, and returns the reply's text.
func (w *world) transfer(status int, method, to string, before func(method string) error) string {
	w.Helper()
	users := filepath.Join(w.TempDir(), "users")
	hash, err := bcrypt.GenerateFromPassword([]byte("right"), bcrypt.MinCost)
	w.must(err)
	w.must(os.WriteFile(users, append([]byte("user:"), hash...), 0o600))
	request := httptest.NewRequestWithContext(w.Context(), method, "/from", http.NoBody)
	request.SetBasicAuth("user", "right")
	request.Header.Set("Destination", to)
	reply := httptest.NewRecorder()
	share := New(Options{Files: w.dial(before), Htpasswd: users, Log: slog.New(slog.NewTextHandler(&w.log, nil))})
	share.ServeHTTP(reply, request)
	if reply.Code != status {
		w.Errorf("%s to %s: got %d %s, want %d", method, to, reply.Code, reply.Body, status)
	}
	return reply.Body.String()
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Error(err)
	}
}

func (w *world) write(name string) {
	w.must(w.other.MkdirAll(path.Dir(name), 0o755))
	w.must(w.other.WriteFile(name, []byte(name), 0o644))
}

func (w *world) wantNames(dir, want string) {
	w.Helper()
	entries, err := w.other.ReadDir(dir)
	w.must(err)
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	if got := strings.Join(names, " "); got != want {
		w.Errorf("%s has %q, want %q", dir, got, want)
	}
}

func TestAFailedCopyKeepsWhatOthersHaveSavedMeanwhile(t *testing.T) {
	for to, want := range map[string]string{"/to": "old saved", "/to/fresh": "saved"} {
		w := newWorld(t)
		w.transfer(http.StatusInsufficientStorage, "COPY", to, func(method string) error {
			if method != "Write" {
				return nil
			}
			w.write(to + "/saved")
			return dfserrors.Of(dfserrors.KindNoSpace)
		})
		w.wantNames(to, want)
		w.wantNames("/", "from to")
	}
}

func TestACopyThatLosesTheClusterKeepsTheDestination(t *testing.T) {
	w := newWorld(t)
	var outage error
	w.transfer(http.StatusServiceUnavailable, "COPY", "/to", func(method string) error {
		if method == "Write" {
			outage = dfserrors.Of(dfserrors.KindIO)
		}
		return outage
	})
	w.wantNames("to", "old")
}

func TestACopyIntoAKeptDirectoryIsUndoneWhicheverRenameFails(t *testing.T) {
	const renamesInAll = 4 // the probe, the old file, and two copies
	for failed := 2; failed <= renamesInAll+1; failed++ {
		w := newWorld(t)
		w.write("from/sub/file")
		w.must(w.other.Mknod("from/pipe", syscall.S_IFIFO|0o644, 0))
		status, want := http.StatusServiceUnavailable, "old"
		if failed > renamesInAll {
			status, want = http.StatusNoContent, "new sub"
		}
		renames := 0
		w.transfer(status, "COPY", "/to", func(method string) error {
			if method != "Rename" {
				return nil
			}
			renames++
			switch renames {
			case 1:
				return dfserrors.Of(dfserrors.KindCrossDevice)
			case failed:
				return dfserrors.Of(dfserrors.KindIO)
			}
			return nil
		})
		w.wantNames("to", want)
	}
}

func TestAFailedMoveIntoAQuotaIsExplained(t *testing.T) {
	for _, c := range []struct {
		method, reply string
		kind          dfserrors.Kind
		status        int
	}{
		{method: "Access", kind: dfserrors.KindAccess, status: http.StatusForbidden, reply: "permission denied"},
		{method: "Access", kind: dfserrors.KindCrossDevice, status: http.StatusBadGateway, reply: "border of a quota"},
		{method: "Rmdir", kind: dfserrors.KindIO, status: http.StatusConflict, reply: "do not repeat"},
	} {
		w := newWorld(t)
		crossed := false
		reply := w.transfer(c.status, "MOVE", "/to/moved", func(method string) error {
			if method == c.method {
				return dfserrors.Of(c.kind)
			}
			if method == "Rename" && !crossed {
				crossed = true
				return dfserrors.Of(dfserrors.KindCrossDevice)
			}
			return nil
		})
		if !strings.Contains(reply, c.reply) || !strings.Contains(w.log.String(), "border of a quota") {
			t.Errorf("%d: the reply is %q, and the log %q", c.status, reply, w.log.String())
		}
	}
}

// A client that repeats such a MOVE would replace the files that have moved by the rest of the source.
func TestAMoveThatIsHalfUndoneWarnsAgainstARepetition(t *testing.T) {
	const probe, secondFile, firstFileBack = 1, 4, 5 // the second rename sets the old file aside
	for _, c := range []struct {
		undoFails     bool
		status, names int // names is the number of files that the source has afterwards
		reply         string
	}{
		{status: http.StatusInsufficientStorage, names: 2, reply: "no space"},
		{undoFails: true, status: http.StatusConflict, names: 1, reply: "do not repeat"},
	} {
		w := newWorld(t)
		w.write("from/second")
		renames := 0
		reply := w.transfer(c.status, "MOVE", "/to", func(method string) error {
			if method != "Rename" {
				return nil
			}
			renames++
			switch {
			case renames == probe:
				return dfserrors.Of(dfserrors.KindCrossDevice)
			case renames == secondFile, renames == firstFileBack && c.undoFails:
				return dfserrors.Of(dfserrors.KindNoSpace)
			}
			return nil
		})
		source, err := w.other.ReadDir("from")
		w.must(err)
		if len(source) != c.names || !strings.Contains(reply, c.reply) {
			t.Errorf("%+v: the source has %d names, and the reply is %q", c, len(source), reply)
		}
	}
}

func TestACompleteTransferSucceedsIfTheOldVersionCannotBeRemoved(t *testing.T) {
	for _, method := range []string{"COPY", "MOVE"} {
		w := newWorld(t)
		w.transfer(http.StatusNoContent, method, "/to", func(method string) error {
			if method == "Unlink" {
				return dfserrors.Of(dfserrors.KindAccess)
			}
			return nil
		})
		w.wantNames("to", "new")
		if !strings.Contains(w.log.String(), ".dfs-webdav-") {
			t.Errorf("the log does not name the old version: %s", w.log.String())
		}
	}
}
