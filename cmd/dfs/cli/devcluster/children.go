package devcluster

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
)

// NodesMax is the size of the largest dev cluster.
const NodesMax = 9

// children are the processes that a supervisor started.
type children struct {
	lifelineRead, lifelineWrite *os.File
	started                     []*child
	exits                       chan *child // has room for all, so that no send blocks
}

type child struct {
	name   string
	log    string
	cmd    *exec.Cmd
	exited chan struct{} // closed once cmd.ProcessState is set
}

func (c *child) isMount() bool { return c.cmd.Args[1] == "mount" }

// isClient reports whether c needs the nodes until it has ended.
func (c *child) isClient() bool { return c.cmd.Args[1] != "server" }

func newChildren() (*children, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, errors.New(errors.KindIO, "making a pipe: %w", err)
	}
	return &children{lifelineRead: r, lifelineWrite: w, exits: make(chan *child, NodesMax+2)}, nil
}

// start runs this program with args, appends its output to log, and returns its pid.
func (cs *children) start(log string, args ...string) (int, error) {
	self, err := os.Executable()
	if err != nil {
		return 0, errors.New(errors.KindIO, "finding this program: %w", err)
	}
	f, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return 0, errors.New(errors.KindOf(err), "opening the log %s: %w", log, err)
	}
	defer f.Close()
	c := &child{name: "dfs " + args[0], log: log, cmd: exec.Command(self, args...), exited: make(chan struct{})}
	c.cmd.Stdout, c.cmd.Stderr = f, f
	c.cmd.Env = append(limitProcessors(os.Environ()), fmt.Sprint(lifelineVariable, "=", lifelineFD))
	c.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	c.cmd.ExtraFiles = []*os.File{cs.lifelineRead}
	if c.isClient() {
		c.cmd.ExtraFiles = []*os.File{cs.lifelineWrite}
		c.cmd.SysProcAttr.Pdeathsig = syscall.SIGTERM
	}
	started := make(chan error)
	go func() {
		runtime.LockOSThread() // Pdeathsig fires when the forking thread ends
		err := c.cmd.Start()
		if started <- err; err != nil {
			return
		}
		_ = c.cmd.Wait() // ProcessState has the result
		close(c.exited)
		cs.exits <- c
	}()
	if err := <-started; err != nil {
		return 0, errors.New(errors.KindIO, "starting %s: %w", c.name, err)
	}
	cs.started = append(cs.started, c)
	return c.cmd.Process.Pid, nil
}

// limitProcessors divides the processors between three nodes and a mount, unless env sets GOMAXPROCS. Go processes that
// may all use every processor spin in each other's way. Each gets at least two: with one, all of its work waits behind
// each disk write.
func limitProcessors(env []string) []string {
	const processes = 4
	if slices.ContainsFunc(env, func(kv string) bool { return strings.HasPrefix(kv, "GOMAXPROCS=") }) {
		return env
	}
	return append(env, fmt.Sprintf("GOMAXPROCS=%d", max(2, runtime.NumCPU()/processes)))
}

// watch reports children that exit, until ctx or the mount ends.
func (cs *children) watch(ctx context.Context, out io.Writer) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case c := <-cs.exits:
			_, err := fmt.Fprintf(out, "%s (pid %d) ended: %s; its log is %s\n",
				c.name, c.cmd.Process.Pid, c.cmd.ProcessState, escape.Line(c.log))
			if err != nil || c.isMount() {
				return err
			}
		}
	}
}

// stop ends the share and the mount, which were started last, and then all nodes at once.
func (cs *children) stop() (err error) {
	for _, c := range slices.Backward(cs.started) {
		_ = c.cmd.Process.Signal(syscall.SIGTERM) // it may have exited
		if c.isClient() {
			err = cmp.Or(err, c.waitOrKill())
		}
	}
	for _, c := range cs.started {
		err = cmp.Or(err, c.waitOrKill())
	}
	return cmp.Or(err, cs.lifelineRead.Close(), cs.lifelineWrite.Close())
}

func (c *child) waitOrKill() error {
	select {
	case <-c.exited:
		return nil
	case <-time.After(stopWait):
	}
	_ = c.cmd.Process.Kill() // it may have exited
	<-c.exited
	return errors.New(errors.KindTimeout, "%s (pid %d) did not stop within %s and was killed; see %s",
		c.name, c.cmd.Process.Pid, stopWait, c.log)
}

// tail returns the last lines of a log.
func tail(path string) string {
	b, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	lines := strings.Split(strings.TrimRight(string(b), "\n"), "\n")
	return strings.Join(lines[max(0, len(lines)-8):], "\n")
}
