package harness

import (
	"bytes"
	"fmt"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"dfs/tests/support/hop"
)

// NewSwitch makes an empty network for a program that is not a test. The network ends with the process. Its hosts come
// from AddHost, and programs join them through Namespace.
func NewSwitch() *Network { return &Network{lines: map[[2]int]Line{}} }

// Namespace returns the path of the host's network namespace, for nsenter or setns.
func (h *Host) Namespace() string {
	return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), h.namespace.Fd())
}

// delayedPacketsMax bounds the packets on their way to one host. Senders wait while the queue is full.
const delayedPacketsMax = 2000

// delayQueue holds the packets that are on their way to a host, in the order in which they were sent.
type delayQueue struct {
	start   sync.Once
	packets chan delayedPacket
	closed  chan struct{}
}

type delayedPacket struct {
	data []byte
	due  time.Time
}

func (h *Host) deliverAfter(packet []byte, latency time.Duration) {
	q := &h.delayed
	q.start.Do(func() {
		q.packets, q.closed = make(chan delayedPacket, delayedPacketsMax), make(chan struct{})
		go q.run(h.down)
	})
	select {
	case q.packets <- delayedPacket{bytes.Clone(packet), time.Now().Add(latency)}:
	case <-q.closed:
	}
}

// run sends each packet over the link when it is due. It waits on a timerfd, because an idle Go process rounds its
// own timers up to a millisecond.
func (q *delayQueue) run(link *hop.Hop) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		panic(os.NewSyscallError("timerfd_create", err))
	}
	timer := os.NewFile(uintptr(fd), "timerfd")
	defer timer.Close()
	var expirations [8]byte
	for {
		select {
		case p := <-q.packets:
			if left := time.Until(p.due); left > 0 {
				if unix.TimerfdSettime(fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(left))}, nil) == nil {
					_, _ = timer.Read(expirations[:])
				}
			}
			link.Send(p.data)
		case <-q.closed:
			return
		}
	}
}

func (q *delayQueue) close() {
	q.start.Do(func() { q.closed = make(chan struct{}) })
	close(q.closed)
}
