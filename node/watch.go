package node

import (
	"context"
	"path/filepath"

	"dfs/admin"
	"dfs/fs/fsimage"
	"dfs/internal/net/linkcheck"
	"dfs/internal/net/transport"
	"dfs/node/observe/notify"
	"dfs/node/snapshots"
	"dfs/node/watch"
)

// openWatcher registers the service behind dfs notify.
func (g *group) openWatcher(opt *Options, h *host) {
	links := new(linkcheck.Cache)
	var plainAddress string
	dial := opt.Host.Dial
	if opt.Credentials == nil {
		plainAddress = opt.Advertise
	} else {
		dial = transport.OverTCP(dial) // a local socket would hide the loss of the machine's address
	}
	g.watcher = watch.New(watch.Options{
		Node: string(opt.ID), File: filepath.Join(opt.Data, "notify.json"), Replica: g.replica,
		Files: fsimage.OfStore(g.replica.ReadLocal, nil, 0),
		Send:  (*notify.Target).Send, Log: g.log, AlarmDir: opt.AlarmDir, PasswordDir: opt.PasswordDir, PlainAddress: plainAddress,
		Drift: func() snapshots.Drift { return g.snapshots.Drift() }, // g.snapshots is set later
		// Each reading has new connections, so it sees what dfs status would see on this machine.
		Status: func(ctx context.Context) (*admin.Status, error) {
			client, err := admin.Dial(ctx, []string{opt.Advertise}, admin.Options{Dial: dial})
			if err != nil {
				return nil, err
			}
			defer client.Close()
			client.SetLinkCache(links)
			return client.Status(ctx)
		},
	})
	g.watcher.Register(h)
}
