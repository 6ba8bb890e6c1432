package main

import (
	"errors"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"syscall"
)

// system is a file system that the workloads run on.
type system interface {
	// start starts the servers, with their data below the empty directory dir.
	start(dir string) error
	// mount starts a new client for mount n, which is 0 or 1. The directory of a mount is always the same.
	mount(n int) (dir string, err error)
	// unmount ends the client of mount n.
	unmount(n int) error
	// processes lists the running servers and clients.
	processes() []process
	// stop ends all clients and servers. It is also called after a failed start.
	stop() error
}

// process is a server or a client of a system. The client of mount 0 has the name "mount".
type process struct {
	name      string
	pid       int
	debugAddr string // where it serves net/http/pprof, if it does
}

// The names of the systems.
const (
	systemDFS         = "dfs"
	systemTLS         = "tls"
	systemPool        = "pool"
	systemPlainPool   = "plain-pool"
	systemParity      = "parity"
	systemBox         = "box"
	systemBoxOwn      = "box-own"
	systemBoxBeside   = "box-beside"
	systemBefore      = "before"
	systemBeforePool  = "before-pool"
	systemEncrypted   = "encrypted"
	systemUnencrypted = "unencrypted"
	systemLoopback    = "L"
	systemLocal       = "E"
	systemRaft        = "raft" // no file system; see bareRaft
)

// dfsSystems are the variants of dfs on loopback. Each has a twin that runs the binary of -before; see cutBefore.
var dfsSystems = map[string]dfsSystem{
	systemDFS:       {},
	systemTLS:       {tls: true},
	systemPool:      {tls: true, pool: true},
	systemPlainPool: {pool: true},
	systemParity:    {tls: true, pool: true, poolFlags: strings.Fields("--parity 1")},
	systemBox:       {tls: true, pool: true, nodes: 1, poolFlags: boxPoolFlags},
	systemBoxOwn:    {tls: true, pool: true, nodes: 1, poolFlags: boxPoolFlags, mountsOnNode: true},
	systemBoxBeside: {tls: true, pool: true, nodes: 1, poolFlags: boxPoolFlags, hasIdleMount: true},
}

var boxPoolFlags = strings.Fields("--parity 1 --across disks")

// cutBefore returns X for the name "before-X", and dfs for "before". It returns other names unchanged.
func cutBefore(name string) (base string, isBefore bool) {
	if name == systemBefore {
		return systemDFS, true
	}
	return strings.CutPrefix(name, systemBefore+"-")
}

var errNoSuchSystem = errors.New("there is no such system; see -help")

func newSystem(c config, name string) (system, error) {
	base, isBefore := cutBefore(name)
	if s, ok := dfsSystems[base]; ok {
		if isBefore {
			c.dfs = c.before
		}
		if c.dfs == "" {
			return nil, errors.New("name its dfs binary with -before")
		}
		s.c = c
		return &s, nil
	}
	switch name {
	case systemEncrypted, systemUnencrypted:
		return &ext4System{c: c, tls: true, pool: true, encrypt: name == systemEncrypted}, nil
	case systemDistant:
		return &distantSystem{c: c}, nil
	case systemMooseFS:
		return &peerSystem{peer: mooseFS}, nil
	case systemGlusterFS:
		return &peerSystem{peer: glusterFS}, nil
	case systemMergerFS:
		return &mergerSystem{}, nil
	case systemLoopback:
		return &loopbackSystem{}, nil
	case systemLocal:
		return &localSystem{}, nil
	}
	return nil, errNoSuchSystem
}

// startChild starts a process in a group of its own. Ctrl-C then reaches only the benchmark, which ends its children
// in order. The child gets SIGTERM if the benchmark is killed.
func startChild(cmd *exec.Cmd) error {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.Setpgid, cmd.SysProcAttr.Pdeathsig = true, syscall.SIGTERM
	return cmd.Start()
}

// startLastingChild is startChild on a thread that never ends. A child also gets its SIGTERM when the thread that has
// started it ends, and the tests' switch ends a thread for each new host.
func startLastingChild(cmd *exec.Cmd) error {
	started := make(chan error)
	lastingThread() <- func() { started <- startChild(cmd) }
	return <-started
}

var lastingThread = sync.OnceValue(func() chan<- func() {
	calls := make(chan func())
	go func() {
		runtime.LockOSThread()
		for call := range calls {
			call()
		}
	}()
	return calls
})

// dropKernelCaches empties the page cache and the caches of names and inodes, for the whole machine.
func dropKernelCaches() error {
	syscall.Sync()
	return os.WriteFile("/proc/sys/vm/drop_caches", []byte("3"), 0)
}

// localSystem is a directory on the disk that holds the other systems' data.
type localSystem struct{ dir string }

func (s *localSystem) start(dir string) error    { s.dir = dir; return nil }
func (s *localSystem) mount(int) (string, error) { return s.dir, nil }
func (s *localSystem) unmount(int) error         { return nil }
func (s *localSystem) processes() []process      { return nil }
func (s *localSystem) stop() error               { return nil }
