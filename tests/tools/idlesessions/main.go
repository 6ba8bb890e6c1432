// Command idlesessions keeps many sessions open on a plain cluster, for benchmarks. It prints "ready" once all are
// open, and abandons them when its standard input ends. With -absent they then become absent, as those of full mounts do.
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

	"dfs/internal/net/cluster"
	"dfs/internal/vocab/away"
	"dfs/internal/vocab/lockstate"
	"dfs/lockserver"
	"dfs/lockserver/lockrpc"
)

const (
	openTimeout           = 5 * time.Minute
	sessionsPerConnection = 20
	// openingMax bounds the sessions that open at once, so that their requests do not delay the others' renewals.
	openingMax = 32
	// firstLock is a fixed name that nobody uses. The leader refuses an inode that was never allocated.
	firstLock = lockserver.LockRename + 1
)

// kind is what all sessions have in common.
type kind struct {
	mayBeAbsent bool
	locks       int
}

func main() {
	var k kind
	flag.BoolVar(&k.mayBeAbsent, "absent", false, "let the sessions outlast their leases")
	flag.IntVar(&k.locks, "locks", 0, "number of exclusive locks that each session takes")
	n := flag.Int("n", 1000, "number of sessions")
	flag.Parse()
	if err := run(flag.Args(), *n, k); err != nil {
		fmt.Fprintln(os.Stderr, "idlesessions:", err)
		os.Exit(1)
	}
}

func run(addrs []string, n int, k kind) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), openTimeout)
	defer cancel()
	var nodes *cluster.Cluster
	opened := make(chan error, n)
	opening := make(chan struct{}, openingMax)
	for i := range n {
		if i%sessionsPerConnection == 0 {
			if nodes, err = cluster.Dial(addrs, cluster.Options{}); err != nil {
				return err
			}
		}
		opening <- struct{}{}
		go func(nodes *cluster.Cluster) {
			opened <- k.open(ctx, nodes, i)
			<-opening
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

// open opens the i-th session.
func (k kind) open(ctx context.Context, nodes *cluster.Cluster, i int) error {
	name := lockstate.MountName(fmt.Sprintf("host-%04d", i), "/mnt/dfs", os.Getpid())
	clerk, err := lockrpc.New(nodes, lockrpc.Options{Name: name})
	if err != nil {
		return err
	}
	if k.mayBeAbsent {
		clerk.AllowAbsence(away.Predecessor{})
	}
	if err := clerk.Start(ctx); err != nil || k.locks == 0 {
		return err
	}
	requests := make([]lockserver.Request, k.locks)
	for j := range requests {
		requests[j] = lockserver.Request{ID: firstLock + lockserver.LockID(i*k.locks+j), Mode: lockserver.Exclusive}
	}
	return clerk.Acquire(ctx, requests...)
}
