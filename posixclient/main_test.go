package posixclient_test

import (
	"context"
	"log"
	"net"
	"os"
	"testing"

	"google.golang.org/grpc"

	"dfs/fs"
	"dfs/fs/filerpc"
	"dfs/internal/client/config"
	"dfs/internal/net/cluster"
	"dfs/tests/support/filetest"
	"dfs/tests/support/fstest"
	"dfs/tests/support/historytest"
	"dfs/wal"
)

// addrs has the address of the cluster that the examples use. That cluster is a file service over a disk in memory.
var addrs []string

func TestMain(m *testing.M) {
	check(os.Setenv(config.Variable, config.None))
	files, err := fs.New(fs.Options{OrphanInterval: -1, RootMode: 0o777})
	check(err)
	store := fstest.NewDisk(1 << 20).Open()
	writer, err := wal.NewWriter(store, wal.Options{})
	check(err)
	check(files.Attach(context.Background(), fs.Backend{Store: store, Clerk: fstest.NewLocks().NewClerk(store, files), Log: writer}))
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	addrs = []string{listener.Addr().String()}

	server := grpc.NewServer(cluster.ServerOptions(nil)...)
	filerpc.NewServer(filerpc.Options{Open: func(context.Context) (filerpc.FileSystem, error) { return filetest.WithoutSnapshots(files), nil }}).Register(server)
	historytest.Register(server)
	go func() { check(server.Serve(listener)) }()
	m.Run()
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
