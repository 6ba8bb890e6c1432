package lab

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Host is a machine with one link.
type Host struct {
	Address string
	lab     *Lab
	space   string
	path    string // of the namespace
	port    string // on the bridge
}

const plug = `ip -n "$1" link add "$3" type veth peer name eth0 netns "$2"
ip -n "$1" link set "$3" master br0 up
ip -n "$2" address add "$4/24" dev eth0
ip -n "$2" link set eth0 up
ip -n "$2" link set lo up`

const shape = `tc -n "$1" qdisc add dev "$3" root tbf rate 200mbit burst 128kb latency 10ms
tc -n "$2" qdisc add dev eth0 root tbf rate 200mbit burst 128kb latency 10ms`

// A route may name any algorithm that the kernel has. A namespace's default must be one that the machine allows.
const chooseCongestion = `ip -n "$1" route replace 192.0.2.0/24 dev eth0 congctl "$2"`

// Congestion is an algorithm of TCP's congestion control.
type Congestion string

// The algorithms of hosts. Debian's default is CUBIC.
const (
	CUBIC Congestion = "cubic"
	BBR   Congestion = "bbr"
)

// AddHost adds a host.
func (l *Lab) AddHost() (*Host, error) {
	l.hosts++
	h := &Host{Address: fmt.Sprint("192.0.2.", l.hosts), lab: l, space: fmt.Sprint(l.name, "-", l.hosts), port: fmt.Sprint("port", l.hosts)}
	h.path = "/run/netns/" + h.space
	if err := l.addNamespace(h.space); err != nil {
		return nil, err
	}
	return h, script(plug, l.name, h.space, h.port, h.Address)
}

// AdoptHost returns a host on another network, given its namespace's path. It has only Command, Output and Do.
func (l *Lab) AdoptHost(address, path string) *Host {
	return &Host{Address: address, lab: l, path: path}
}

// Throttle limits the host's link to 200 Mbit/s in each direction, with a queue of 10 ms. The host's TCP then uses the
// lab's Congestion.
func (h *Host) Throttle() error {
	if err := script(shape, h.lab.name, h.space, h.port); err != nil {
		return err
	}
	return script(chooseCongestion, h.space, string(cmp.Or(h.lab.Congestion, CUBIC)))
}

// Command returns a command that runs on the host's network. It shares the machine's mounts.
func (h *Host) Command(args ...string) *exec.Cmd {
	args = slices.Concat([]string{"nsenter", "--net=" + h.path}, args)
	if h.lab.cgroup != "" {
		args = slices.Concat([]string{"sh", "-ec", `echo $$ >"$0/cgroup.procs"; exec "$@"`, h.lab.cgroup}, args)
	}
	return exec.Command(args[0], args[1:]...)
}

// Output runs a command on the host. It returns the standard output, also after an error.
func (h *Host) Output(args ...string) (string, error) { return output(h.Command(args...)) }

// Unplug drops all of the host's packets from now on.
func (h *Host) Unplug() error { return script(`ip -n "$1" link set "$2" down`, h.lab.name, h.port) }

// Plug takes Unplug back.
func (h *Host) Plug() error { return script(`ip -n "$1" link set "$2" up`, h.lab.name, h.port) }

// Do calls f on the host's network. Sockets that f opens stay there.
func (h *Host) Do(f func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return err
	}
	defer func() { _ = home.Close() }()
	there, err := os.Open(h.path)
	if err != nil {
		return err
	}
	defer func() { _ = there.Close() }()
	if err := unix.Setns(int(there.Fd()), unix.CLONE_NEWNET); err != nil {
		return os.NewSyscallError("setns", err)
	}
	return cmp.Or(f(), unix.Setns(int(home.Fd()), unix.CLONE_NEWNET))
}

// Traffic returns what the host's link has carried so far.
func (h *Host) Traffic() (t Traffic, err error) {
	err = h.Do(func() error {
		table, err := os.ReadFile("/proc/thread-self/net/dev")
		_, counters, found := strings.Cut(string(table), "eth0:")
		if !found {
			return cmp.Or(err, fmt.Errorf("host %s has no link", h.Address))
		}
		columns := strings.Fields(counters)
		_, err = fmt.Sscan(columns[0]+" "+columns[8], &t.In, &t.Out)
		return err
	})
	return t, err
}

// LinkSpeed returns the bytes a second that one TCP connection carries between two hosts.
func LinkSpeed(from, to *Host) (float64, error) { return StreamSpeed(from, to, 4<<20, 32<<20) }

// StreamSpeed is LinkSpeed for a stream whose first warmUp bytes do not count, and whose next measured bytes do.
func StreamSpeed(from, to *Host, warmUp, measured int64) (float64, error) {
	var listener net.Listener
	if err := to.Do(func() (err error) { listener, err = net.Listen("tcp", to.Address+":0"); return err }); err != nil {
		return 0, err
	}
	defer func() { _ = listener.Close() }()
	var sender net.Conn
	if err := from.Do(func() (err error) { sender, err = net.Dial("tcp", listener.Addr().String()); return err }); err != nil {
		return 0, err
	}
	go func() {
		_, _ = sender.Write(make([]byte, warmUp+measured)) // the receiver reports a short stream
		_ = sender.Close()
	}()
	receiver, err := listener.Accept()
	if err != nil {
		return 0, err
	}
	defer func() { _ = receiver.Close() }()
	if _, err := io.CopyN(io.Discard, receiver, warmUp); err != nil {
		return 0, err
	}
	start := time.Now()
	_, err = io.CopyN(io.Discard, receiver, measured)
	return float64(measured) / time.Since(start).Seconds(), err
}
