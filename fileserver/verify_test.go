package fileserver_test

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"dfs/admin"
	"dfs/fileserver"
	"dfs/fs"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
)

func field(v reflect.Value, path ...string) reflect.Value {
	for _, name := range path {
		v = reflect.Indirect(v).FieldByName(name)
	}
	return v
}

// flipRoot damages the cached root of an idle fs.Server, which has no call for that.
func flipRoot(server reflect.Value) {
	node := field(server, "ss", "nodes", "byIno").MapIndex(reflect.ValueOf(layout.RootIno))
	root := *(**layout.Inode)(field(node, "in", "p", "v").UnsafePointer())
	root.Dir.Entries ^= 4
}

// wantOneFailure looks the directory "kept" up before and after a flip.
func wantOneFailure(t *testing.T, files fs.FileSystem, flip func()) {
	t.Helper()
	lookup := func() error {
		_, err := files.Lookup(t.Context(), nil, fs.RootIno, "kept")
		return err
	}
	noError(t, lookup())
	flip()
	if err := lookup(); !errors.Is(err, errors.KindIO) {
		t.Fatalf("a lookup in the damaged root: %v", err)
	}
	noError(t, lookup())
}

func TestFailedCheckIsReportedAndHealed(t *testing.T) {
	for _, cache := range []string{"snapshot", "live"} {
		t.Run(cache, func(t *testing.T) {
			c, ctx := startSoloCluster(t), t.Context()
			client, err := admin.Dial(ctx, []string{c.node.Replica().Status().Address}, admin.Options{})
			noError(t, err)
			defer client.Close()
			f, err := fileserver.Open(ctx, c.client, fileserver.Options{Node: "box", TTL: 3 * time.Second, MayBeAbsent: true})
			noError(t, err)
			defer func() { noError(t, f.Close(ctx)) }()
			_, err = f.Mkdir(ctx, nil, fs.RootIno, "kept", 0o755)
			noError(t, err)
			noError(t, f.SyncAll(ctx))

			if cache == "live" {
				wantOneFailure(t, f, func() { flipRoot(reflect.ValueOf(f.Server)) })
			} else {
				_, err = client.CreateSnapshot(ctx, "")
				noError(t, err)
				snapshots, err := f.Snapshots(ctx)
				noError(t, err)
				servers := field(reflect.ValueOf(f), "views", "servers")
				wantOneFailure(t, f.At(snapshots[0].View), func() { flipRoot(field(servers.Index(0), "files")) })
			}
			namesBox := func(w admin.Warning) bool { return w.Kind == admin.WarnFailedCheck && w.Node == "box" }
			c.await("the warning", time.Minute, func() bool {
				status, err := client.Status(ctx)
				return err == nil && slices.ContainsFunc(status.Warnings, namesBox)
			})
		})
	}
}
