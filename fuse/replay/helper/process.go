package helper

import (
	"encoding/gob"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync/atomic"
	"syscall"
	"time"

	"dfs/internal/base/runtimer"
)

// startWait bounds the start of a helper, whose program may have to be read from a busy disk.
const startWait = 30 * time.Second

// ErrEnded is the error of a call during which the helper has ended.
var ErrEnded = errors.New("the helper process has ended")

// Process is a helper as its mount sees it. One goroutine may call Do, and any may call the other methods.
type Process struct {
	cmd     *exec.Cmd
	calls   *gob.Encoder
	results *gob.Decoder
	thread  atomic.Uint32 // 0 once another process may have the number
	ended   chan struct{}
}

// Start runs this very program, even if an upgrade has replaced its file. With args, the program must call Main.
func Start(args []string) (*Process, error) {
	cmd := &exec.Cmd{Path: "/proc/self/exe", Args: args, Dir: "/", Env: append(os.Environ(), "GOMAXPROCS=1"), Stderr: os.Stderr,
		SysProcAttr: &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}}
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &Process{cmd: cmd, calls: gob.NewEncoder(in), results: gob.NewDecoder(out), ended: make(chan struct{})}
	defer runtimer.AfterFunc(startWait, p.Kill).Stop()
	var thread uint32
	err = p.results.Decode(&thread)
	p.thread.Store(thread)
	go func() {
		_ = cmd.Wait() // Do reports the end
		p.thread.Store(0)
		close(p.ended)
	}()
	if err != nil {
		p.Kill()
		return nil, fmt.Errorf("%w at its start", ErrEnded)
	}
	return p, nil
}

// Thread returns the id that the helper's requests carry, or 0 after its end.
func (p *Process) Thread() uint32 { return p.thread.Load() }

// Do returns the errno of a call. It returns ErrEnded only when the helper can send no more requests.
func (p *Process) Do(call Call) error {
	var errno uint32
	if p.calls.Encode(call) != nil || p.results.Decode(&errno) != nil {
		p.Kill()
		<-p.ended
		return ErrEnded
	}
	if errno != 0 {
		return syscall.Errno(errno)
	}
	return nil
}

// Kill does not wait. A helper that waits for a reply ends after that reply.
func (p *Process) Kill() { _ = p.cmd.Process.Kill() } // an error says that it has ended already

// Ended is closed when the helper has ended.
func (p *Process) Ended() <-chan struct{} { return p.ended }
