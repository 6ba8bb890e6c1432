// Package logindtest imitates systemd-logind on a private bus. It announces sleeps and shutdowns, and stops nothing.
package logindtest

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/godbus/dbus/v5"

	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
)

const (
	busName    = "org.freedesktop.login1"
	objectPath = "/org/freedesktop/login1"
	manager    = busName + ".Manager"
	patience   = 45 * time.Second

	busConfig = `<busconfig><listen>%s</listen><policy context="default">
<allow own="*"/><allow send_destination="*"/><allow receive_sender="*"/></policy></busconfig>`
)

// Bus is a test's own system bus.
type Bus struct {
	t               *testing.T
	address, config string
}

// NewBus points this process and its children to a bus that does not run yet.
func NewBus(t *testing.T) *Bus {
	machine.Need(t, machine.Program("dbus-daemon"))
	dir, err := os.MkdirTemp("", "bus") // the path of t.TempDir may be too long for a socket
	expect.NoError(t, err)
	t.Cleanup(func() { expect.NoError(t, os.RemoveAll(dir)) })
	b := &Bus{t: t, address: "unix:path=" + filepath.Join(dir, "socket"), config: filepath.Join(dir, "config")}
	expect.WriteFile(t, b.config, fmt.Sprintf(busConfig, b.address))
	t.Setenv("DBUS_SYSTEM_BUS_ADDRESS", b.address)
	return b
}

// Start runs the bus until stop is called or the test ends.
func (b *Bus) Start() (stop func()) {
	daemon := exec.Command("dbus-daemon", "--nofork", "--nosyslog", "--print-address", "--config-file", b.config)
	out := expect.Value(daemon.StdoutPipe())
	expect.NoError(b.t, daemon.Start())
	stop = sync.OnceFunc(func() {
		expect.NoError(b.t, daemon.Process.Signal(syscall.SIGTERM))
		_ = daemon.Wait() // it may report the signal
	})
	b.t.Cleanup(stop)
	_, err := bufio.NewReader(out).ReadString('\n')
	expect.NoError(b.t, err)
	return stop
}

func (b *Bus) connect() *dbus.Conn {
	conn, err := dbus.Connect(b.address, dbus.WithContext(b.t.Context()))
	expect.NoError(b.t, err)
	return conn
}

// Serve offers some methods of an interface under a name, until the bus or the test ends.
func (b *Bus) Serve(name string, object dbus.ObjectPath, iface string, methods map[string]any) *dbus.Conn {
	conn := b.connect()
	expect.NoError(b.t, conn.ExportMethodTable(methods, object, iface))
	_, err := conn.RequestName(name, 0)
	expect.NoError(b.t, err)
	return conn
}

// AnnounceAsStranger sends the signal for a sleep to a lock's holder, from a connection that is not logind's.
func (b *Bus) AnnounceAsStranger(to Lock) {
	conn := b.connect()
	conn.Send(&dbus.Message{Type: dbus.TypeSignal, Body: []any{true}, Headers: map[dbus.HeaderField]dbus.Variant{
		dbus.FieldPath:        dbus.MakeVariant(dbus.ObjectPath(objectPath)),
		dbus.FieldInterface:   dbus.MakeVariant(manager),
		dbus.FieldMember:      dbus.MakeVariant("PrepareForSleep"),
		dbus.FieldDestination: dbus.MakeVariant(to.holder),
		dbus.FieldSignature:   dbus.MakeVariant(dbus.SignatureOf(true)),
	}}, nil)
	expect.NoError(b.t, conn.BusObject().Call("org.freedesktop.DBus.GetId", 0).Err) // the bus has passed the signal on
}

// Policy says how a Logind replies to requests for locks.
type Policy int

// The policies.
const (
	Grant Policy = iota
	Deny
)

// Logind is the imitation.
type Logind struct {
	t      *testing.T
	conn   *dbus.Conn
	policy Policy
	locks  map[string]chan Lock // by what they delay
}

// Lock is an inhibitor lock that a client has asked for.
type Lock struct {
	holder      string
	read, write *os.File // the client gets a copy of write
}

// StartLogind runs a Logind until the bus or the test ends.
func (b *Bus) StartLogind(policy Policy) *Logind {
	l := &Logind{t: b.t, policy: policy,
		locks: map[string]chan Lock{"sleep": make(chan Lock, 64), "shutdown": make(chan Lock, 64)}}
	l.conn = b.Serve(busName, objectPath, manager, map[string]any{"Inhibit": l.inhibit})
	return l
}

func (l *Logind) inhibit(sender dbus.Sender, what, _, _, mode string) (dbus.UnixFD, *dbus.Error) {
	if l.locks[what] == nil { // logind refuses "sleep:shutdown" to a remote user
		return 0, dbus.MakeFailedError(os.ErrPermission)
	}
	read, write, err := os.Pipe()
	if err != nil {
		return 0, dbus.MakeFailedError(err)
	}
	fd := dbus.UnixFD(write.Fd())
	l.t.Cleanup(func() {
		read.Close()
		write.Close()
	})
	l.locks[what] <- Lock{holder: string(sender), read: read, write: write}
	if l.policy == Deny || mode != "delay" {
		return 0, dbus.MakeFailedError(os.ErrPermission)
	}
	return fd, nil
}

// AwaitLock waits for the next request for a lock that delays a sleep.
func (l *Logind) AwaitLock() Lock { return l.await("sleep") }

// AwaitShutdownLock is AwaitLock for a shutdown.
func (l *Logind) AwaitShutdownLock() Lock { return l.await("shutdown") }

func (l *Logind) await(what string) Lock {
	l.t.Helper()
	select {
	case lock := <-l.locks[what]:
		return lock
	case <-time.After(patience):
		l.t.Fatal("nobody asks logind for a lock")
		return Lock{}
	}
}

// Announce announces the start of a sleep, or its end.
func (l *Logind) Announce(begins bool) {
	expect.NoError(l.t, l.conn.Emit(objectPath, manager+".PrepareForSleep", begins))
}

// AnnounceShutdown announces a shutdown, or that it is canceled.
func (l *Logind) AnnounceShutdown(begins bool) {
	expect.NoError(l.t, l.conn.Emit(objectPath, manager+".PrepareForShutdown", begins))
}

// AwaitRelease waits until the holder has closed a lock. The holder must have reacted to a sleep already: that proves
// that the lock's descriptor has been sent.
func (l *Logind) AwaitRelease(lock Lock) {
	l.t.Helper()
	lock.write.Close()
	expect.NoError(l.t, lock.read.SetDeadline(time.Now().Add(patience)))
	_, err := io.ReadAll(lock.read)
	expect.NoError(l.t, err)
}
