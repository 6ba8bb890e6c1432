package fileserver_test

import (
	"fmt"
	"syscall"
	"testing"

	"dfs/admin"
	"dfs/fileserver"
	"dfs/fs"
)

// TestSnapshotHoldsUnsyncedChanges creates files on two file servers and takes a snapshot at once, before either server
// would flush by itself. Each new inode is one block.
func TestSnapshotHoldsUnsyncedChanges(t *testing.T) {
	c := startSoloCluster(t)
	client, err := admin.Dial(t.Context(), []string{c.node.Replica().Status().Address}, admin.Options{})
	noError(t, err)
	defer client.Close()
	servers, dirs := []*fileserver.FileServer{c.fileServer(), c.fileServer()}, []fs.Ino{}
	for i, f := range servers { // a directory for each, because a revoke would flush
		dir, err := f.Mkdir(t.Context(), nil, fs.RootIno, fmt.Sprint(i), 0o755)
		noError(t, err)
		dirs = append(dirs, dir.Attr.Ino)
	}
	previous, err := client.CreateSnapshot(t.Context(), "")
	noError(t, err)
	for round := range 10 {
		for i, f := range servers {
			_, err := f.Mknod(t.Context(), nil, dirs[i], fmt.Sprint(round), syscall.S_IFREG|0o644, 0)
			noError(t, err)
		}
		s, err := client.CreateSnapshot(t.Context(), "")
		noError(t, err)
		if added := (s.UsedBytes - previous.UsedBytes) / 4096; added != uint64(len(servers)) {
			t.Errorf("round %d: the snapshot has %d new inodes, want %d", round, added, len(servers))
		}
		previous = s
	}
	for _, f := range servers {
		noError(t, f.Close(t.Context()))
	}
}
