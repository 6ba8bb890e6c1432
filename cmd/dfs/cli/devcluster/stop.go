package devcluster

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"dfs/fileserver/mounting"
	"dfs/fuse"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile"
	"dfs/internal/base/retry"
)

// Stop unmounts and stops what runs on data, including a start that is under way. It reports the outcome to out.
func Stop(ctx context.Context, data string, out io.Writer) error {
	state, err := readState(data)
	if os.IsNotExist(err) && !isLocked(data) {
		_, err = fmt.Fprintln(out, "nothing runs here: there is no", escape.Line(statePath(data)))
		return err
	}
	if os.IsNotExist(err) { // the first start is under way
		state, err = &State{data: data}, nil
	}
	if err != nil {
		return err
	}
	hadMount := alive(state.MountPID, state.Dir)
	hadExtraMounts, err := stopExtraMounts(ctx, state, out)
	if err != nil {
		return err
	}
	lock, hadSupervisor, err := stopSupervisor(ctx, data, out)
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := awaitPrevious(data, out); err != nil {
		return err
	}
	if state, err = readState(data); err == nil && fuse.Mounted(state.Dir) { // a start may have chosen another mount point
		err = fuse.Unmount(state.Dir, true)
	}
	if err != nil && !os.IsNotExist(err) {
		return err
	}
	outcome := "nothing was running"
	if hadMount || hadExtraMounts || hadSupervisor {
		outcome = "stopped"
	}
	_, err = fmt.Fprintf(out, "%s; the data is kept in %s\n", outcome, escape.Line(data))
	return err
}

// stopExtraMounts reports whether any extra mount was still mounted. Without a majority they cannot flush, and only the
// next start brings a majority back, so they are detached by force.
func stopExtraMounts(ctx context.Context, state *State, out io.Writer) (found bool, err error) {
	opt := mounting.UnmountOptions{Wait: stopWait}
	if state.CheckMajority() != nil {
		opt = mounting.UnmountOptions{Wait: time.Second, Force: true}
	}
	for _, m := range state.extraMounts() {
		if fuse.Mounted(m.dir) {
			found = true
			if opt.Force {
				_, err := fmt.Fprintf(out, "%s is given up: too few nodes run to flush it\n", escape.Line(m.dir))
				if err != nil {
					return found, err
				}
			}
			if err := mounting.Unmount(ctx, m.dir, opt); err != nil {
				return found, err
			}
		}
		_ = os.Remove(m.record) // a record that stays is skipped the next time
	}
	return found, nil
}

// stopSupervisor sends SIGTERM to the supervisor, if there is one, and takes its lock. Early in a start dev.json still
// has the pid of the previous supervisor, so the signal waits until the recorded process holds the lock.
func stopSupervisor(ctx context.Context, data string, out io.Writer) (lock *os.File, found bool, err error) {
	signalled, announced, began := 0, false, time.Now()
	for {
		if lock, err = tryLock(data); !errors.Is(err, errors.KindBusy) {
			return lock, found, err
		}
		found = true
		switch state, err := readState(data); {
		case err == nil && state.PID == signalled && signalled != 0:
		case err == nil && alive(state.PID, "dev") && holdsLock(state.PID, data):
			signalled = state.PID
			if err := syscall.Kill(signalled, syscall.SIGTERM); err != nil && err != syscall.ESRCH {
				return nil, false, errors.New(errors.KindOf(err), "stopping process %d: %w", signalled, err)
			}
		case !announced && time.Since(began) > time.Second: // the lock outlives its process for a moment
			announced = true
			const note = "waiting for a start of this cluster that is under way, to stop it (at most %s)\n"
			if _, err := fmt.Fprintf(out, note, startWait); err != nil {
				return nil, false, err
			}
		}
		if time.Since(began) > startWait {
			return nil, false, errors.New(errors.KindTimeout, "what runs on %s did not stop within %s; see %s", data, startWait, LogPath(data))
		}
		if retry.Sleep(ctx, lockPoll) != nil {
			return nil, false, errors.New(errors.KindInterrupted, "interrupted while stopping what runs on %s", data)
		}
	}
}

// LogPath is the log of a supervisor that runs in the background.
func LogPath(data string) string { return filepath.Join(data, "dev.log") }

// isLocked reports whether a supervisor lives. It creates no lock file.
func isLocked(data string) bool {
	if _, err := os.Stat(lockPath(data)); err != nil {
		return false
	}
	lock, err := tryLock(data)
	if err == nil {
		_ = lock.Close()
	}
	return errors.Is(err, errors.KindBusy)
}

// holdsLock reports whether the process pid has the lock file open, as far as this user can see.
func holdsLock(pid int, data string) bool {
	descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid)) // the pattern is valid
	return slices.ContainsFunc(descriptors, func(fd string) bool { return hostfile.Same(fd, lockPath(data)) })
}
