// Command idlesessions keeps many sessions open on a plain cluster, for benchmarks. It prints "ready" once all are
// open, and abandons them when its standard input ends.
//
//	idlesessions -n 1000 127.0.0.1:7470
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"time"

	"dfs/internal/base/lockstate"
	"dfs/internal/net/cluster"
	"dfs/lockserver"
	"dfs/lockserver/lockrpc"
)

const (
	openTimeout           = 5 * time.Minute
	sessionsPerConnection = 20
)

// idle is the holder of a session that takes no locks.
type idle struct{}

func (idle) Revoke(lockserver.LockID, lockserver.Mode) (uint64, bool, error) { return 0, false, nil }
func (idle) LeaseExpired()                                                   {}
func (idle) SessionEnded(error)                                              {}

func main() {
	n := flag.Int("n", 1000, "number of sessions")
	flag.Parse()
	if err := run(flag.Args(), *n); err != nil {
		fmt.Fprintln(os.Stderr, "idlesessions:", err)
		os.Exit(1)
	}
}

func run(addrs []string, n int) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), openTimeout)
	defer cancel()
	var nodes *cluster.Cluster
	opened := make(chan error, n)
	for i := range n {
		if i%sessionsPerConnection == 0 {
			if nodes, err = cluster.Dial(addrs, cluster.Options{}); err != nil {
				return err
			}
		}
		name := lockstate.MountName(fmt.Sprintf("host-%04d", i), "/mnt/dfs", os.Getpid())
		go func(nodes *cluster.Cluster) {
			_, err := lockrpc.Open(ctx, nodes, lockrpc.Options{Name: name, Holder: idle{}})
			opened <- err
		}(nodes)
	}
	for i := range n {
		if err := <-opened; err != nil {
			return fmt.Errorf("after %d of %d sessions: %w", i, n, err)
		}
	}
	fmt.Println("ready")
	_, err = io.Copy(io.Discard, os.Stdin)
	return err
}
