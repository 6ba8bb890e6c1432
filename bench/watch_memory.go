package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/procfs"

	"dfs/internal/base/hostfile/durable"
	"dfs/internal/client/feedconn"
	"dfs/internal/net/cluster"
	"dfs/internal/wire/lockpb"
)

const (
	// floodRenames make 20 MiB of notices, which is more than gRPC's window and a queue hold together.
	floodRenames   = 40_000
	watchMemoryMax = 32 * mebi
)

// memoryUse is a process's memory in bytes.
type memoryUse struct{ liveHeap, peakResident int64 }

// floodMemory is the memory after a flood of renames. The mount is the second one, which makes no changes.
type floodMemory struct{ leader, mount memoryUse }

// benchWatchMemory floods two new clusters alike. One has no subscriber, and so shows what the renames cost anyway.
func benchWatchMemory(c config) ([]result, error) {
	c.profiles = c.dir // gives each process a debug port
	var without, with floodMemory
	_, err := withWatchFarm(c, func(f *farm) (_ []result, err error) {
		if err := f.remount(f.mounts[1]); err != nil {
			return nil, err
		}
		without, err = f.flood(false)
		return nil, err
	})
	if err != nil {
		return nil, err
	}
	return withWatchFarm(c, func(f *farm) ([]result, error) {
		err := f.besideStalledReplay(func() (err error) {
			with, err = f.flood(true)
			return err
		})
		return []result{with.leader.beyond(without.leader, "the leader"), with.mount.beyond(without.mount, "a mount")}, err
	})
}

func (u memoryUse) beyond(base memoryUse, process string) result {
	heap, resident := u.liveHeap-base.liveHeap, u.peakResident-base.peakResident
	return result{
		name:    "memory of " + process + " for a subscriber that never reads: live heap; peak resident",
		value:   fmt.Sprintf("%+.1f MiB; %+.1f MiB", float64(heap)/mebi, float64(resident)/mebi),
		against: fmt.Sprintf("no subscriber: %d MiB; %d MiB", base.liveHeap/mebi, base.peakResident/mebi),
		bound:   fmt.Sprintf("at most %d MiB more", watchMemoryMax/mebi), met: max(heap, resident) <= watchMemoryMax,
	}
}

// flood's subscriber is a stream that is not read. The leader would disconnect a stopped dfs watch, and free its queue.
func (f *farm) flood(subscribe bool) (used floodMemory, _ error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	nodes, err := cluster.Dial(f.addrs, cluster.Options{})
	if err != nil {
		return used, err
	}
	defer nodes.Close()
	conn, leader, err := nodes.Leader(ctx)
	if err != nil {
		return used, err
	}
	var stream lockpb.Feed_SubscribeClient
	if subscribe {
		if stream, err = lockpb.NewFeedClient(conn).Subscribe(ctx, &lockpb.SubscribeRequest{}); err != nil {
			return used, err
		}
	}
	if err := renameLongNames(f.mounts[0].dir); err != nil {
		return used, err
	}
	err = cmp.Or(used.leader.read(f.nodes[slices.Index(f.addrs, leader.Address)]), used.mount.read(f.mounts[1].cmd))
	if err == nil && subscribe {
		err = awaitOverflow(stream)
	}
	return used, err
}

func renameLongNames(root string) error {
	name := func(i int) string { return filepath.Join(root, fmt.Sprintf("%0255d", i%2)) }
	err := os.WriteFile(name(0), nil, 0o644)
	for i := 0; i < floodRenames && err == nil; i++ {
		err = os.Rename(name(i), name(i+1))
	}
	return cmp.Or(err, durable.SyncDir(root))
}

func awaitOverflow(stream lockpb.Feed_SubscribeClient) error {
	for {
		reply, err := stream.Recv()
		if err != nil {
			return fmt.Errorf("the leader has reported no overflow: %w", err)
		}
		for _, n := range feedconn.FromWire(reply.GetNotices()) {
			if strings.Contains(n.Reason, "faster than this subscriber") {
				return nil
			}
		}
	}
}

func (u *memoryUse) read(cmd *exec.Cmd) error {
	u.peakResident = peakResident(cmd.Process.Pid)
	for range 2 { // a sync.Pool keeps its buffers through one collection
		response, err := http.Get("http://" + debugAddrOf(cmd) + "/debug/pprof/heap?gc=1&debug=1")
		if err != nil {
			return err
		}
		text, err := io.ReadAll(response.Body)
		_, figure, _ := strings.Cut(string(text), "# HeapAlloc =")
		_, scanErr := fmt.Sscan(figure, &u.liveHeap)
		if err := cmp.Or(err, scanErr, response.Body.Close()); err != nil {
			return err
		}
	}
	return nil
}

// besideStalledReplay keeps the helper of a notify mount stopped during load. It fails unless the mount's queue overflows.
func (f *farm) besideStalledReplay(load func() error) error {
	m := f.mounts[1]
	return f.withInotify(func(*watcher) error {
		done := make(chan error, 1)
		go func() { done <- load() }()
		for ; len(done) == 0; time.Sleep(100 * time.Millisecond) { // the mount replaces a stopped helper
			m.signalHelper(syscall.SIGSTOP)
		}
		m.signalHelper(syscall.SIGCONT)
		if err := <-done; err != nil {
			return err
		}
		return await(func() error {
			if log, err := os.ReadFile(m.log); !strings.Contains(string(log), "faster than they were reported") {
				return cmp.Or(err, errors.New("the mount has warned of no overflow"))
			}
			return nil
		})
	})
}

// signalHelper ignores errors, because processes come and go.
func (m *farmMount) signalHelper(signal syscall.Signal) {
	all, _ := procfs.AllProcs()
	for _, p := range all {
		if stat, _ := p.Stat(); stat.PPID != m.cmd.Process.Pid {
			continue
		}
		if args, _ := p.CmdLine(); slices.Contains(args, "mount-notify") {
			_ = syscall.Kill(p.PID, signal)
		}
	}
}
