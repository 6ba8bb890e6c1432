package mounting

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	"golang.org/x/sys/unix"

	"dfs/fs"
	"dfs/fuse/replay"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/client/feedconn"
	"dfs/internal/vocab/away"
	"dfs/internal/vocab/feed"
)

// CheckNotify refuses the option notify for a mount that cannot replay.
func (c Config) CheckNotify() error {
	switch {
	case c.Notify && c.Thin:
		return errors.New(errors.KindInvalid, "a thin mount cannot have the option notify: leave the option out, "+
			"or make a full mount, without via and with a certificate of the role mount")
	case c.Notify && c.Flags&unix.MS_RDONLY != 0:
		return errors.New(errors.KindInvalid, "a read-only mount cannot have the option notify: leave out ro, "+
			"and give programs a read-only bind mount: mount --bind -o ro %s DIR", escape.ShellWord(c.Dir))
	}
	return nil
}

// notifiesOnDemand reports whether a mount without the option notify reports other mounts' changes while a program watches.
// Only a box does. A desktop always has a watcher, whose replay would take locks with it when the machine sleeps.
func (c Config) notifiesOnDemand() bool {
	isOnBox := c.Target.Config != nil && c.Target.Config.IsNode()
	return isOnBox && !c.NoNotify && c.Flags&unix.MS_RDONLY == 0
}

// notifying is a mount's subscription to the feed. The zero value is that of a mount that reports only its own changes.
type notifying struct {
	subscription *feedconn.Subscription // nil unless it lasts as long as the mount
	replay       *replay.Options
	warnings     []string
}

func (n notifying) close() {
	if n.subscription != nil {
		n.subscription.Close()
	}
}

// subscribe does not fail, because a mount without events is still of use. It subscribes as soon as a leader allows.
func (s localServer) subscribe(ctx context.Context, c Config, node func(fs.Ino) fs.Ino, log *slog.Logger) (n notifying) {
	files := replayFiles{s, node, c.Tree}
	opt := &replay.Options{Files: files, Helper: c.ReplayHelper, Logger: log}
	switch {
	case c.Notify:
		n.subscription, n.warnings = files.subscribe(ctx, c.Wait, log)
		opt.Notices = n.subscription.Queue
	case c.notifiesOnDemand():
		opt.Subscribe = func(ctx context.Context) *feed.Queue {
			subscription, warnings := files.subscribe(ctx, c.Wait, log)
			context.AfterFunc(ctx, subscription.Close)
			for _, warning := range warnings {
				log.Warn(warning)
			}
			return subscription.Queue
		}
	default:
		return n
	}
	n.replay = opt
	return n
}

func (f replayFiles) subscribe(ctx context.Context, wait time.Duration, log *slog.Logger) (_ *feedconn.Subscription, warnings []string) {
	subscription := feedconn.Subscribe(f.server.cluster, feedconn.Options{Keep: f.translate,
		Warn: func(text string) { log.Warn("inotify misses changes of other mounts", "cause", text) }})
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	if err := subscription.Await(ctx); err != nil {
		warnings = []string{fmt.Sprintf("inotify reports no changes of other mounts for now: %v", err)}
	}
	return subscription, warnings
}

func (thinClient) subscribe(context.Context, Config, func(fs.Ino) fs.Ino, *slog.Logger) notifying {
	return notifying{}
}

// replayFiles implements replay.Files.
type replayFiles struct {
	server localServer
	swap   func(fs.Ino) fs.Ino // turns an inode number into a node id, and back
	tree   string
}

func (f replayFiles) ino(node uint64) fs.Ino { return f.swap(fs.Ino(node)) }
func (f replayFiles) node(ino fs.Ino) uint64 { return uint64(f.swap(ino)) }

// translate gives a notice node ids. It drops the mount's own changes, for which the kernel has raised events already.
func (f replayFiles) translate(n *feed.Notice) bool {
	for _, number := range []*uint64{&n.Ino, &n.At.Dir, &n.To.Dir, &n.Victim} {
		*number = f.node(fs.Ino(*number))
	}
	tree := feed.Place{Dir: uint64(fs.RootIno), Name: f.tree} // a replay would hide the virtual tree
	return n.Session != uint64(f.server.Clerk().Session().Writer) && n.At != tree && n.To != tree
}

func (f replayFiles) Find(ctx context.Context, at feed.Place) (uint64, error) {
	ino, err := f.server.ProbeName(ctx, feed.Place{Dir: uint64(f.ino(at.Dir)), Name: at.Name})
	return f.node(ino), err
}

func (f replayFiles) Stat(ctx context.Context, node uint64, isSetAttr bool) (fs.Attr, error) {
	a, err := f.server.ProbeAttr(ctx, feed.AttrQuery{Ino: uint64(f.ino(node)), IsSetAttr: isSetAttr})
	a.Ino = fs.Ino(node)
	return a, err
}

func (f replayFiles) GetXattr(ctx context.Context, node uint64, name string) ([]byte, error) {
	return f.server.GetXattr(away.Optional(ctx), &fs.Caller{}, f.ino(node), name)
}

func (f replayFiles) Locate(ctx context.Context, dir uint64) (feed.Place, error) {
	if f.ino(dir) == fs.RootIno { // it lies above a mounted subdirectory
		return feed.Place{}, nil
	}
	parent, name, err := f.nameOf(away.Optional(ctx), f.ino(dir))
	if errors.Is(err, errors.KindStale) || err == nil && name == "" {
		return feed.Place{}, nil
	}
	return feed.Place{Dir: f.node(parent), Name: name}, err
}

// nameOf scans the parent of a directory.
func (f replayFiles) nameOf(ctx context.Context, dir fs.Ino) (parent fs.Ino, name string, err error) {
	if err := f.server.Given(ctx, dir); err != nil {
		return 0, "", err
	}
	above, err := f.server.Lookup(ctx, &fs.Caller{}, dir, "..")
	if err != nil {
		return 0, "", err
	}
	listing, err := f.server.OpenDir(ctx, &fs.Caller{}, above.Attr.Ino)
	if err != nil {
		return 0, "", err
	}
	err = f.server.ReadDir(ctx, listing, 0, false, func(e fs.DirEntry) bool {
		if e.Ino == dir && e.Name != ".." {
			name = e.Name
		}
		return name == ""
	})
	return above.Attr.Ino, name, cmp.Or(err, f.server.ReleaseDir(ctx, listing))
}
