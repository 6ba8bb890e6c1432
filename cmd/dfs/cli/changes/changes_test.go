package changes

import (
	"context"
	stderrors "errors"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/vocab/feed"
)

// The directories are /up/top/sub and /other.
const root, up, top, sub, other, fresh = 1, 2, 3, 4, 5, 6

func at(dir uint64, name string) feed.Place { return feed.Place{Dir: dir, Name: name} }

func createIn(dir uint64) feed.Notice {
	return feed.Notice{Kind: feed.Create, Type: syscall.S_IFREG, Ino: 100, At: at(dir, "f")}
}

func ofDir(kind feed.Kind, ino uint64, place feed.Place) feed.Notice {
	return feed.Notice{Kind: kind, Type: syscall.S_IFDIR, Ino: ino, At: place}
}

func moveDir(ino uint64, from, to feed.Place) feed.Notice {
	return feed.Notice{Kind: feed.Move, Type: syscall.S_IFDIR, Ino: ino, At: from, To: to}
}

// watcher is a running Watch of top.
type watcher struct {
	*feed.Queue
	t      *testing.T
	places sync.Map // of the directories in the store
	lines  chan string
}

func (w *watcher) locate(_ context.Context, dir uint64) (feed.Place, error) {
	if place, ok := w.places.Load(int(dir)); ok {
		return place.(feed.Place), nil
	}
	return feed.Place{}, errors.Of(errors.KindNotExist)
}

func (w *watcher) report(c Change) error {
	w.lines <- strings.TrimSpace(c.Kind.String() + " " + c.Path + " " + c.To)
	return nil
}

func (w *watcher) want(want ...string) {
	w.t.Helper()
	time.Sleep(time.Second)
	var got []string
	for len(w.lines) > 0 {
		got = append(got, <-w.lines)
	}
	if !slices.Equal(got, want) {
		w.t.Errorf("got %q, want %q", got, want)
	}
}

func watch(t *testing.T, script func(*watcher)) {
	synctest.Test(t, func(t *testing.T) {
		w := &watcher{Queue: feed.NewQueue("full"), t: t, lines: make(chan string, 100)}
		w.places.Store(up, at(root, "up"))
		w.places.Store(top, at(up, "top"))
		w.places.Store(sub, at(top, "sub"))
		w.places.Store(other, at(root, "other"))
		go func() {
			err := Watch{Notices: w.Queue, Top: top, Locate: w.locate, Report: w.report}.Run(t.Context())
			if stderrors.Is(err, errTopRemoved) {
				w.lines <- "end"
			}
		}()
		script(w)
	})
}

func TestOnlyChangesInsideAreReported(t *testing.T) {
	watch(t, func(w *watcher) {
		w.Push(createIn(other), createIn(up), createIn(sub), ofDir(feed.Attrib, top, feed.Place{}))
		w.want("create /up/top/sub/f", "attrib /up/top")
		w.Push(moveDir(sub, at(top, "sub"), at(other, "out")), createIn(sub))
		w.want("move /up/top/sub /other/out")
		w.Push(moveDir(other, at(root, "other"), at(root, "o")), moveDir(other, at(root, "o"), at(top, "in")), createIn(sub))
		w.want("move /o /up/top/in", "create /up/top/in/out/f")
	})
}

func TestWatchFollowsItsDirectory(t *testing.T) {
	watch(t, func(w *watcher) {
		w.Push(moveDir(up, at(root, "up"), at(other, "u")), createIn(top))
		w.want("move /up /other/u", "create /other/u/top/f")
		w.Push(moveDir(top, at(up, "top"), at(root, "t")), ofDir(feed.Delete, up, at(other, "u")), createIn(top))
		w.want("move /other/u/top /t", "create /t/f")
	})
}

func TestStoreAheadOfTheNotices(t *testing.T) {
	watch(t, func(w *watcher) {
		w.places.Store(sub, at(other, "new"))
		w.Push(createIn(sub), moveDir(sub, at(top, "sub"), at(other, "new")), createIn(fresh))
		w.want("create /up/top/sub/f", "move /up/top/sub /other/new")
		w.Push(ofDir(feed.Delete, fresh, at(top, "gone")))
		w.want("create /up/top/gone/f", "delete /up/top/gone")
	})
}

func TestStoreBehindTheNotices(t *testing.T) {
	watch(t, func(w *watcher) {
		w.Push(ofDir(feed.Create, fresh, at(top, "new")), createIn(fresh), feed.NewGap("a move of top was lost"))
		w.want("create /up/top/new", "create /up/top/new/f", "gap")
		w.places.Store(top, at(root, "moved"))
		w.Push(createIn(top))
		w.want("create /moved/f")
	})
}

func TestUnknownPathIsAGap(t *testing.T) {
	watch(t, func(w *watcher) {
		w.places.Store(other, at(other, "loop"))
		w.Push(createIn(other), createIn(fresh), createIn(top))
		time.Sleep(flushWait)
		w.want("gap", "gap", "create /up/top/f")
	})
}

func TestWatchEndsWithItsDirectory(t *testing.T) {
	replacement := moveDir(other, at(root, "other"), at(up, "top"))
	replacement.Victim = top
	for line, n := range map[string]feed.Notice{
		"delete /up/top":      ofDir(feed.Delete, top, at(up, "top")),
		"move /other /up/top": replacement,
		"gap":                 feed.NewGap("its removal was lost"),
	} {
		watch(t, func(w *watcher) {
			w.places.Delete(top)
			w.Push(n)
			time.Sleep(flushWait)
			w.want(line, "end")
		})
	}
}
