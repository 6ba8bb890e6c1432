package devcluster

import (
	"cmp"
	"context"
	"io"
	"os"
	"path/filepath"
	"time"

	"dfs/fuse"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/lockfile"
	"dfs/internal/base/retry"
)

// Options describes a dev cluster.
type Options struct {
	Data      string // the data directory
	Dir       string // the mount point
	Nodes     int    // counts only at the first start
	Pool      bool   // a cluster keeps its pool at later starts
	Shares    bool   // run dfs serve accounts, with DemoAccount
	Insecure  bool   // the nodes admit every user of the machine
	LogLevel  string
	MountArgs []string  // further flags of dfs mount
	Out       io.Writer // receives notes on what is waited for and what has ended
}

// Supervisor has the right to run the cluster in one data directory, until Close.
type Supervisor struct {
	opt  Options
	lock *os.File
}

// RunningError is the error of Acquire when the cluster already runs with the mount point that was asked for.
type RunningError struct {
	State *State
	busy  error
}

func (e *RunningError) Error() string { return e.busy.Error() }
func (e *RunningError) Unwrap() error { return e.busy }

// Acquire locks the data directory and waits until the processes of the previous start are gone. It also waits for a
// supervisor that is just stopping.
func Acquire(ctx context.Context, opt Options) (*Supervisor, error) {
	if err := os.MkdirAll(opt.Data, 0o755); err != nil {
		return nil, errors.New(errors.KindOf(err), "the data directory: %w", err)
	}
	lock, err := awaitLock(ctx, opt)
	if err != nil {
		return nil, err
	}
	s := &Supervisor{opt, lock}
	if err := awaitPrevious(opt.Data, opt.Out); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Close unlocks the data directory.
func (s *Supervisor) Close() { _ = s.lock.Close() }

func lockPath(data string) string { return filepath.Join(data, "dev.lock") }

// tryLock fails with KindBusy if a supervisor lives.
func tryLock(data string) (*os.File, error) {
	lock, err := lockfile.Lock(lockPath(data), 0o644)
	switch {
	case errors.Is(err, errors.KindBusy):
		return nil, errors.New(errors.KindBusy, "a dev cluster runs already on %s; stop it first: dfs dev stop --data %s", data, data)
	case err != nil:
		return nil, errors.New(errors.KindOf(err), "the lock in %s: %w", data, err)
	}
	return lock, nil
}

func awaitLock(ctx context.Context, opt Options) (*os.File, error) {
	for deadline := time.Now().Add(stopWait); ; {
		lock, lockErr := tryLock(opt.Data)
		if lockErr == nil {
			return lock, nil
		}
		// The lock outlives a killed supervisor for a moment, and the mount does for as long as it flushes.
		state, err := readState(opt.Data)
		if err == nil && alive(state.PID, "dev") && fuse.Mounted(state.Dir) && alive(state.MountPID, state.Dir) {
			if state.Dir == opt.Dir {
				return nil, &RunningError{state, lockErr}
			}
			return nil, errors.New(errors.KindBusy,
				"this dev cluster runs already, mounted at %s; for one more mount: dfs dev mount --data %s %s", state.Dir, opt.Data, opt.Dir)
		}
		if !errors.Is(lockErr, errors.KindBusy) || time.Now().After(deadline) {
			return nil, lockErr
		}
		if err := retry.Sleep(ctx, lockPoll); err != nil {
			return nil, err
		}
	}
}

// Run starts the nodes and the mount, and calls ready once the mount works. It stops them all when ctx or the mount
// ends. A node that dies is not restarted, so that users can try out failures.
func (s *Supervisor) Run(ctx context.Context, ready func(*State) error) (err error) {
	unlockPorts := lockPorts(ctx)
	defer unlockPorts()
	state, err := s.loadState()
	if err != nil {
		return err
	}
	children, err := newChildren()
	if err != nil {
		return err
	}
	defer func() {
		err = cmp.Or(err, children.stop())
		if ctx.Err() != nil { // a mount that is in use leaves its mount point behind
			err = cmp.Or(err, detachDead(state.Dir))
		}
	}()
	if err := s.start(state, children); err != nil {
		return err
	}
	if err := awaitMount(ctx, state, children); err != nil || ctx.Err() != nil {
		return err
	}
	unlockPorts()
	if s.opt.Pool {
		if err := enablePool(ctx, state); err != nil {
			return err
		}
	}
	if s.opt.Shares {
		if err := startShare(ctx, state, children); err != nil || ctx.Err() != nil {
			return err
		}
	}
	if err := ready(state); err != nil {
		return err
	}
	return children.watch(ctx, s.opt.Out)
}

// loadState reads the state of the previous start, or makes the first one.
func (s *Supervisor) loadState() (*State, error) {
	state, err := readState(s.opt.Data)
	if os.IsNotExist(err) {
		state, err = newState(s.opt)
	}
	if err != nil {
		return nil, err
	}
	if state.copied { // the records are those of the original
		if err := os.RemoveAll(state.mountsDir()); err != nil {
			return nil, err
		}
	}
	state.Dir, state.Pool = s.opt.Dir, state.Pool || s.opt.Pool
	state.Share = Share{SFTP: state.Share.SFTP, WebDAV: state.Share.WebDAV}
	if err := checkPortsFree(state); err != nil {
		return nil, err
	}
	return state, chooseHTTPPorts(state)
}

// start records the pids as soon as it has them, so that Stop and the next start find the processes.
func (s *Supervisor) start(state *State, children *children) (err error) {
	for i := range state.Nodes {
		n := &state.Nodes[i]
		disk, err := state.diskArgs(n)
		if err != nil {
			return err
		}
		args := []string{"server", "--id", n.ID, "--listen", n.Address, "--data", n.Data, "--http", n.HTTP,
			"--bootstrap", state.bootstrap(), "--log-level", s.opt.LogLevel, "--allow-ids", "all"}
		if s.opt.Insecure {
			args = append(args, "--insecure-listen")
		}
		if n.PID, err = children.start(n.Log, append(args, disk...)...); err != nil {
			return err
		}
	}
	state.PID = os.Getpid()
	if err := state.write(); err != nil {
		return err
	}
	if err := prepareMountPoint(state.Dir); err != nil {
		return err
	}
	args := append([]string{"mount", "--foreground", "--log-level", s.opt.LogLevel, "--wait", startWait.String()}, s.opt.MountArgs...)
	state.MountPID, err = children.start(filepath.Join(state.data, "mount.log"), append(args, state.Addresses(), state.Dir)...)
	if err != nil {
		return err
	}
	return state.write()
}

// awaitMount waits until the mount is there and a majority of the nodes runs. It returns nil if ctx ends first.
func awaitMount(ctx context.Context, state *State, children *children) error {
	for timeout := time.After(startWait); !fuse.Mounted(state.Dir); {
		select {
		case <-ctx.Done():
			return nil
		case <-timeout:
			return errors.New(errors.KindTimeout, "the mount was not ready within %s; see the logs in %s", startWait, state.data)
		case c := <-children.exits:
			return errors.New(errors.KindIO, "%s ended: %s\nits log, %s, ends with:\n%s", c.name, c.cmd.ProcessState, c.log, tail(c.log))
		case <-time.After(processPoll):
		}
	}
	return state.CheckMajority()
}
