package coherence

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/tests/soak"
)

// In these races one mount appends to a file, while a task on another mount changes the file's attributes. The file
// never has a zero byte, so each zero that a reader or the final file shows is one that the kernel has made.

const (
	sizeRaceRecord = 100      // bytes of one append
	sizeRaceMax    = 64 << 20 // bytes that are mapped, and appended at most
	sizeRaceTail   = 3 * sizeRaceRecord
)

// sizeRace is the growing file, as the mount that does not append has it.
type sizeRace struct {
	t            *testing.T
	path         string
	fd           int
	mapping      []byte
	acknowledged atomic.Int64 // the size after the last append that has returned
	ctx          context.Context
	tasks        sync.WaitGroup
}

// raceTime is how long each race lasts. DFS_RACE_SECONDS sets it.
func raceTime() time.Duration {
	if seconds, err := strconv.Atoi(os.Getenv("DFS_RACE_SECONDS")); err == nil {
		return time.Duration(seconds) * time.Second
	}
	return 1500 * time.Millisecond
}

// runSizeRace appends through dirs[0] while the tasks that start adds use dirs[1]. Then it checks the file.
func runSizeRace(t *testing.T, dirs []string, flags int, start func(r *sizeRace)) {
	record, there := strings.Repeat("r", sizeRaceRecord), filepath.Join(dirs[0], "log")
	must(t, os.WriteFile(there, []byte(record), 0o644))
	appending := openUntilEnd(t, there, unix.O_WRONLY|unix.O_APPEND)
	r := &sizeRace{t: t, path: filepath.Join(dirs[1], "log")}
	r.acknowledged.Store(sizeRaceRecord)
	r.fd = openUntilEnd(t, r.path, flags)
	protection := unix.PROT_READ
	if flags == unix.O_RDWR {
		protection |= unix.PROT_WRITE
	}
	var err error
	r.mapping, err = unix.Mmap(r.fd, 0, sizeRaceMax, protection, unix.MAP_SHARED)
	must(t, err)
	var stop context.CancelFunc
	r.ctx, stop = context.WithTimeout(t.Context(), raceTime())
	defer stop()

	start(r)
	r.repeat("append", func(size int64) error {
		if size+sizeRaceRecord > sizeRaceMax {
			stop()
			return nil
		}
		defer time.Sleep(time.Duration(size/sizeRaceRecord%4) * time.Millisecond)
		defer r.acknowledged.Add(sizeRaceRecord)
		return pwrite(appending, record, 0)
	})
	r.tasks.Wait()
	must(t, unix.Munmap(r.mapping))

	final, err := os.ReadFile(there)
	must(t, err)
	if zeros := bytes.Count(final, []byte{0}); zeros > 0 || int64(len(final)) != r.acknowledged.Load() {
		t.Errorf("the file has %d of %d bytes, and %d of them are zeros", len(final), r.acknowledged.Load(), zeros)
	}
}

// repeat calls step with the acknowledged size until the race is over, and reports how often it has failed.
func (r *sizeRace) repeat(name string, step func(size int64) error) {
	r.tasks.Go(func() {
		var first error
		calls, failures := 0, 0
		for ; calls == 0 || r.ctx.Err() == nil; calls++ {
			if err := step(r.acknowledged.Load()); err != nil {
				if failures++; first == nil {
					first = err
				}
			}
		}
		soak.Figures(r.t, "%s: %d calls, %d wrong", name, calls, failures)
		if first != nil {
			r.t.Errorf("%s was wrong %d times, first: %v", name, failures, first)
		}
	})
}

func noZeros(data []byte, off int64) error {
	if i := bytes.IndexByte(data, 0); i >= 0 {
		return fmt.Errorf("a zero at %d, in the bytes %d to %d", off+int64(i), off, off+int64(len(data)))
	}
	return nil
}

// touchMapping runs access. A page beyond the kernel's size faults, as docs/internals/fuse-limits.md says.
func touchMapping(access func() error) error {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() { _ = recover() }()
	defer time.Sleep(100 * time.Microsecond) // an access needs no system call, so the loop would occupy a CPU
	return access()
}

// follow starts three readers of the file's end.
func (r *sizeRace) follow() {
	r.repeat("pread", func(size int64) error {
		buf, off := make([]byte, 2*sizeRaceTail), max(0, size-sizeRaceTail)
		n, err := unix.Pread(r.fd, buf, off)
		if err == nil && off+int64(n) < size {
			err = fmt.Errorf("the read ends at %d of %d bytes", off+int64(n), size)
		}
		return errors.Join(err, noZeros(buf[:max(n, 0)], off))
	})
	r.repeat("sendfile", func(size int64) error {
		off := max(0, size-sizeRaceTail)
		data, err := sent(r.fd, off)
		return errors.Join(err, noZeros(data, off))
	})
	r.repeat("mapped read", func(size int64) error {
		return touchMapping(func() error { return noZeros([]byte{r.mapping[size-1]}, size-1) })
	})
}

// changeAttrs starts a task that makes these calls in turn.
func (r *sizeRace) changeAttrs(calls []attrCall) {
	fd, i := openUntilEnd(r.t, r.path, unix.O_WRONLY), 0
	r.repeat("change of attributes", func(size int64) error {
		i++
		return calls[i%len(calls)].do(fd, size)
	})
}

// testStoresBesideAppends dirties the last page through a mapping, so that zeros in that page would reach the file.
func testStoresBesideAppends(t *testing.T, dirs []string) {
	runSizeRace(t, dirs, unix.O_RDWR, func(r *sizeRace) {
		r.changeAttrs(attrCalls)
		r.repeat("mapped store", func(size int64) error {
			return touchMapping(func() error {
				r.mapping[size-1] = 'm'
				return nil
			})
		})
	})
}

func testReadsBesideAppends(t *testing.T, dirs []string) {
	runSizeRace(t, dirs, unix.O_RDONLY, func(r *sizeRace) {
		r.changeAttrs(attrCalls)
		r.follow()
	})
}

// testStarvedChmod has the replies to a chmod reach their task late. In the last third that task is stopped.
func testStarvedChmod(t *testing.T, dirs []string) {
	runSizeRace(t, dirs, unix.O_RDONLY, func(r *sizeRace) {
		self, err := os.Executable()
		must(t, err)
		child := exec.Command(self)
		child.Env, child.Stderr = append(os.Environ(), starvedVariable+"="+r.path), os.Stderr
		_, err = child.StdinPipe() // the child ends when the pipe closes
		must(t, err)
		must(t, child.Start())
		stop := time.AfterFunc(raceTime()*2/3, func() { _ = child.Process.Signal(unix.SIGSTOP) })
		t.Cleanup(func() {
			stop.Stop()
			must(t, child.Process.Kill())
			if _ = child.Wait(); child.ProcessState.Exited() {
				t.Errorf("the starved process has ended by itself: %v", child.ProcessState)
			}
		})
		r.follow()
	})
}

// starvedVariable makes this test binary the other process of testStarvedChmod. Its value is the file's path.
const starvedVariable = "DFS_COHERENCE_STARVED"

// chmodWhileStarved calls fchmod in the idle class, on a CPU that another thread keeps busy, until its input ends.
func chmodWhileStarved(path string) error {
	fd, err := unix.Open(path, unix.O_RDONLY, 0)
	if err != nil {
		return err
	}
	var allowed, one unix.CPUSet
	if err := unix.SchedGetaffinity(0, &allowed); err != nil {
		return err
	}
	for cpu := 0; one.Count() == 0; cpu++ {
		if allowed.IsSet(cpu) {
			one.Set(cpu)
		}
	}
	runtime.GOMAXPROCS(3) // so that the kernel schedules the threads, not Go
	ended := make(chan error)
	loop := func(policy uint32, step func() error) {
		runtime.LockOSThread()
		err := errors.Join(unix.SchedSetaffinity(0, &one), unix.SchedSetAttr(0, &unix.SchedAttr{Policy: policy}, 0))
		for err == nil {
			err = step()
		}
		ended <- err
	}
	go loop(unix.SCHED_NORMAL, func() error { return nil })
	go loop(unix.SCHED_IDLE, func() error { return unix.Fchmod(fd, 0o644) })
	go func() {
		_, err := io.Copy(io.Discard, os.Stdin)
		ended <- err
	}()
	return <-ended
}

// testLinkBesideStat removes a second name again and again. A stat must not make the kernel count a removal twice.
func testLinkBesideStat(t *testing.T, dirs []string) {
	path, second, other := filepath.Join(dirs[0], "f"), filepath.Join(dirs[0], "g"), filepath.Join(dirs[0], "h")
	must(t, os.WriteFile(path, nil, 0o644))
	fd := openUntilEnd(t, path, unix.O_RDONLY)
	ctx, stop := context.WithTimeout(t.Context(), raceTime())
	defer stop()
	r := &sizeRace{t: t, ctx: ctx}
	r.repeat("stat", func(int64) error { return unix.Stat(path, new(unix.Stat_t)) })
	r.repeat("statx", func(int64) error {
		return unix.Statx(fd, "", unix.AT_EMPTY_PATH|unix.AT_STATX_FORCE_SYNC, unix.STATX_NLINK, new(unix.Statx_t))
	})
	r.repeat("link", func(int64) error {
		return errors.Join(
			unix.Link(path, second), unix.Unlink(second),
			unix.Link(path, second), unix.Mknod(other, unix.S_IFREG, 0), unix.Rename(other, second), unix.Unlink(second))
	})
	r.tasks.Wait()
}
