package share

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path"
	"strings"
	"sync"
	"syscall"
	"testing"

	"google.golang.org/grpc"

	"dfs/fs"
	"dfs/fs/filerpc"
	dfserrors "dfs/internal/base/errors"
	"dfs/internal/client/config"
	"dfs/internal/net/cluster"
	"dfs/internal/wire/filepb"
	"dfs/posixclient"
	"dfs/tests/support/filetest"
	"dfs/tests/support/fstest"
	"dfs/tests/support/historytest"
	"dfs/wal"
)

// moveWorld is a file service in memory, on which a rename of the name "source" crosses a quota.
type moveWorld struct {
	*testing.T
	mover, other *posixclient.Client

	mu     sync.Mutex
	before func(method string) error // runs before each request of mover
}

const sourceTree = "a=A link->../kept sub/ sub/b=B sub/twin=A "

func newMoveWorld(t *testing.T) *moveWorld {
	w := &moveWorld{T: t}
	files, err := fs.New(fs.Options{OrphanInterval: -1, RootMode: 0o777})
	w.must(err)
	store := fstest.NewDisk(1 << 20).Open()
	log, err := wal.NewWriter(store, wal.Options{})
	w.must(err)
	w.must(files.Attach(t.Context(), fs.Backend{Store: store, Clerk: fstest.NewLocks().NewClerk(store, files), Log: log}))
	service := filerpc.NewServer(filerpc.Options{Open: func(context.Context) (filerpc.FileSystem, error) { return filetest.WithoutSnapshots(files), nil }})
	t.Cleanup(func() { _ = errors.Join(files.Close(context.Background()), log.Close()) })
	w.mover = w.dial(service, grpc.ChainUnaryInterceptor(w.intercept))
	w.other = w.dial(service)
	w.must(w.other.MkdirAll("source/sub", 0o755))
	w.must(w.other.Mkdir("kept", 0o755))
	w.must(w.other.Mkdir("quota", 0o755))
	w.write("source/a", "A")
	w.write("source/sub/b", "B")
	w.write("kept/b", "kept")
	w.must(w.other.Link("source/a", "source/sub/twin"))
	w.must(w.other.Symlink("../kept", "source/link"))
	w.must(w.other.Setxattr("source/a", "user.tag", []byte("tag"), 0))
	return w
}

func (w *moveWorld) dial(service *filerpc.Server, options ...grpc.ServerOption) *posixclient.Client {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	w.must(err)
	server := grpc.NewServer(append(cluster.ServerOptions(nil), options...)...)
	service.Register(server)
	cluster.Register(server, w)
	historytest.Register(server)
	go func() { _ = server.Serve(listener) }()
	w.Cleanup(server.Stop)
	client, err := posixclient.Dial(w.Context(), []string{listener.Addr().String()}, posixclient.Options{Config: config.None})
	w.must(err)
	w.Cleanup(func() { _ = client.Close() })
	return client
}

func (*moveWorld) Info() cluster.Info { return cluster.Info{Node: "a", ClusterID: "one"} }

func (w *moveWorld) intercept(ctx context.Context, request any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	if r, ok := request.(*filepb.RenameRequest); ok && fs.Ino(r.GetDir()) == fs.RootIno {
		return nil, dfserrors.Of(dfserrors.KindCrossDevice)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.before != nil {
		if err := w.before(path.Base(info.FullMethod)); err != nil {
			return nil, err
		}
	}
	return next(ctx, request)
}

func (w *moveWorld) move(before func(method string) error) error {
	setHook := func(hook func(string) error) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.before = hook
	}
	setHook(before)
	defer setHook(nil)
	return new(Mover).Move(w.Context(), w.mover, "source", "quota/moved", posixclient.RenameNoReplace)
}

func (w *moveWorld) must(err error) {
	w.Helper()
	if err != nil {
		w.Error(err)
	}
}

func (w *moveWorld) write(name, text string) { w.must(w.other.WriteFile(name, []byte(text), 0o644)) }

// describe returns "" for a missing directory.
func (w *moveWorld) describe(dir, prefix string) (text string) {
	entries, _ := w.other.ReadDir(dir)
	for _, e := range entries {
		name, shown := path.Join(dir, e.Name()), prefix+e.Name()
		switch e.Type() {
		case os.ModeDir:
			text += shown + "/ " + w.describe(name, shown+"/")
		case os.ModeSymlink:
			target, err := w.other.Readlink(name)
			w.must(err)
			text += shown + "->" + target + " "
		default:
			data, err := w.other.ReadFile(name)
			w.must(err)
			text += shown + "=" + string(data) + " "
		}
	}
	return text
}

func (w *moveWorld) wantTree(dir, want string) {
	w.Helper()
	if got := w.describe(dir, ""); got != want {
		w.Errorf("%s has %q, want %q", dir, got, want)
	}
}

func TestMoveLosesNothingWhicheverRequestFails(t *testing.T) {
	for failing, reached := 1, true; reached; failing++ {
		reached = false
		t.Run(fmt.Sprint(failing), func(t *testing.T) {
			w := newMoveWorld(t)
			requests := 0
			err := w.move(func(string) error {
				requests++
				if requests != failing {
					return nil
				}
				reached = true
				return dfserrors.Of(dfserrors.KindIO)
			})
			w.wantTree("kept", "b=kept ")
			switch {
			case err == nil:
				w.wantTree("quota/moved", sourceTree)
				w.wantTree("source", "")
				_, err := w.other.Getxattr("quota/moved/a", "user.tag")
				w.must(err)
			case !reached:
				t.Error(err)
			case errors.Is(err, ErrSourceRemains):
				w.wantTree("quota/moved", sourceTree)
			default:
				w.wantTree("source", sourceTree)
				w.wantTree("quota", "")
			}
		})
	}
}

// moveDisturbed runs change before the move's first request of a kind.
func (w *moveWorld) moveDisturbed(at string, change func(*moveWorld)) error {
	once := sync.OnceFunc(func() { change(w) })
	return w.move(func(method string) error {
		if method == at {
			once()
		}
		return nil
	})
}

func TestMoveKeepsWhatChangesMeanwhile(t *testing.T) {
	for remains, change := range map[string]func(*moveWorld){
		"sub/ sub/b=X ":        func(w *moveWorld) { w.write("source/sub/b", "X") },
		"sub/ sub/added=X ":    func(w *moveWorld) { w.write("source/sub/added", "X") },
		"a=X sub/ sub/twin=X ": func(w *moveWorld) { w.write("source/a", "X") },
		"sub/ sub/b=B ":        func(w *moveWorld) { w.must(w.other.Setxattr("source/sub/b", "user.new", nil, 0)) },
		"sub->../away ": func(w *moveWorld) {
			w.must(w.other.Rename("source/sub", "away"))
			w.must(w.other.Symlink("../away", "source/sub"))
			w.Cleanup(func() { w.wantTree("away", "b=B twin=A ") })
		},
	} {
		t.Run("during the copy/"+strings.TrimSpace(remains), func(t *testing.T) {
			w := newMoveWorld(t)
			var changed string
			err := w.moveDisturbed("Write", func(w *moveWorld) {
				change(w)
				changed = w.describe("source", "")
			})
			if !errors.Is(err, syscall.EBUSY) {
				t.Errorf("got %v", err)
			}
			w.wantTree("source", changed)
			w.wantTree("quota", "")
		})
		t.Run("after the copy/"+strings.TrimSpace(remains), func(t *testing.T) {
			w := newMoveWorld(t)
			if err := w.moveDisturbed("Rename", change); !errors.Is(err, ErrSourceRemains) {
				t.Errorf("got %v", err)
			}
			w.wantTree("source", remains)
			w.wantTree("quota/moved", sourceTree)
		})
	}
}

func TestMoveKeepsADestinationThatAppears(t *testing.T) {
	w := newMoveWorld(t)
	err := w.moveDisturbed("Rename", func(w *moveWorld) { w.must(w.other.Mkdir("quota/moved", 0o755)) })
	if !errors.Is(err, os.ErrExist) {
		t.Errorf("got %v", err)
	}
	w.wantTree("source", sourceTree)
	w.wantTree("quota", "moved/ ")
}

func TestMoveKeepsTheSourceOfACopyThatSomebodyHasPruned(t *testing.T) {
	w := newMoveWorld(t)
	w.must(w.other.Link("source/a", "source/z")) // a hard link is copied after all earlier names are complete
	links := 0
	err := w.move(func(method string) error {
		if method != "Link" {
			return nil
		}
		links++
		if links < 2 {
			return nil
		}
		private, err := w.other.ReadDir("quota")
		w.must(err)
		w.must(w.other.Unlink(path.Join("quota", private[0].Name(), "source/sub/b")))
		return nil
	})
	if !errors.Is(err, syscall.EBUSY) {
		t.Errorf("got %v", err)
	}
	w.wantTree("source", sourceTree+"z=A ")
	w.wantTree("quota", "")
}

func TestMoveLimitsTheNamesOfAllLevels(t *testing.T) {
	w := newMoveWorld(t)
	names := len(strings.Fields(sourceTree))
	for room, want := range map[int]error{names: nil, names - 1: syscall.EXDEV} {
		scanner := sourceScanner{names: movedNamesMax - room}
		if _, err := scanner.scan(w.mover, "source"); !errors.Is(err, want) {
			t.Errorf("with room for %d of %d names: got %v, want %v", room, names, err, want)
		}
	}
}
