package devcluster

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
)

// firstPort is the preferred port of node a. The other nodes prefer the ports that follow.
const firstPort = 7470

// newState chooses the addresses and directories of a new cluster.
func newState(opt Options) (*State, error) {
	state := &State{Version: stateVersion, data: opt.Data}
	for i := range opt.Nodes {
		l, err := listenPreferring(firstPort + i)
		if err != nil {
			return nil, err
		}
		defer l.Close() // only at the end, so that no port is chosen twice
		id := string(rune('a' + i))
		dir := filepath.Join(opt.Data, "node-"+id)
		state.Nodes = append(state.Nodes, Node{ID: id, Address: l.Addr().String(), Data: dir, Log: dir + ".log"})
	}
	return state, nil
}

// firstHTTPPort is the preferred --http port of node a.
const firstHTTPPort = 7480

// chooseHTTPPorts gives each node a free port for --http.
func chooseHTTPPorts(state *State) error {
	for _, n := range state.Nodes { // held meanwhile, so that none of them is chosen
		if l, err := net.Listen("tcp", n.Address); err == nil {
			defer l.Close()
		}
	}
	for i := range state.Nodes {
		l, err := listenPreferring(firstHTTPPort + i)
		if err != nil {
			return err
		}
		defer l.Close()
		state.Nodes[i].HTTP = l.Addr().String()
	}
	return nil
}

// listenPreferring listens on that port of loopback, or else on any.
func listenPreferring(port int) (net.Listener, error) {
	l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
	if err != nil {
		l, err = net.Listen("tcp", "127.0.0.1:0")
	}
	if err != nil {
		return nil, errors.New(errors.KindBusy, "finding a free port: %w", err)
	}
	return l, nil
}

// lockPorts keeps other starts in this network namespace from choosing ports, since a chosen port looks free until its
// node listens. After stopWait it goes on without the lock. unlock may be called more than once.
func lockPorts(ctx context.Context) (unlock func()) {
	for deadline := time.Now().Add(stopWait); time.Now().Before(deadline); {
		if l, err := net.Listen("unix", "@dfs-dev-ports"); err == nil {
			return func() { _ = l.Close() }
		}
		if retry.Sleep(ctx, lockPoll) != nil {
			break
		}
	}
	return func() {}
}

func checkPortsFree(state *State) error {
	for _, n := range state.Nodes {
		l, err := net.Listen("tcp", n.Address)
		if err != nil {
			return errors.New(errors.KindBusy, "node %s's address %s is in use by %s (%w); stop that, or start afresh with "+
				"another --data (a cluster keeps the addresses of its first start)", n.ID, n.Address, describeListener(n.Address), err)
		}
		_ = l.Close()
	}
	return nil
}

// describeListener names the dfs node that listens on addr in this network namespace, if this user can see one.
func describeListener(addr string) string {
	network := func(pid int) string {
		namespace, _ := os.Readlink(fmt.Sprintf("/proc/%d/ns/net", pid))
		return namespace
	}
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		args := commandLine(pid)
		if data := flagValue(args, "--data"); data != "" && flagValue(args, "--listen") == addr && network(pid) == network(os.Getpid()) {
			return fmt.Sprintf("another dfs node, pid %d, data %s", pid, data)
		}
	}
	return "another program"
}

func flagValue(args []string, flag string) string {
	if i := slices.Index(args, flag); i >= 0 && i+1 < len(args) {
		return args[i+1]
	}
	return ""
}
