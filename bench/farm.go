package main

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"dfs/fileserver/mounting"
	"dfs/internal/net/transport"
)

// farm is a cluster of three nodes with mounts that stand in network namespaces of their own, joined by a bridge, as
// boxes of a network would. Where namespaces cannot be made (no ip command, not root) everything is on loopback.
type farm struct {
	c      config
	dir    string
	net    string // the bridge's name and the namespaces' prefix; "" is loopback
	host   string // the nodes' address
	nodes  []*exec.Cmd
	addrs  []string
	mounts []*farmMount
	spaces int
	size   int // the number of nodes; 0 means farmNodes

	namespaceOf map[string]string   // the path of a process's network namespace, by the name of its log
	enrolFlags  [farmNodes][]string // further flags of each node's dfs init or dfs join
}

// farmMount is one mount of a farm.
type farmMount struct {
	dir, log string
	space    string // its namespace, "" none
	cmd      *exec.Cmd
}

const (
	farmNodes = 3
	farmWait  = 30 * time.Second
)

// startFarm starts the nodes; stop must follow, whatever it returns.
func startFarm(c config, name string) (*farm, error) {
	f := &farm{c: c, dir: filepath.Join(c.dir, name), host: "127.0.0.1"}
	if err := os.MkdirAll(f.dir, 0o755); err != nil {
		return f, err
	}
	if err := f.bridge(); err != nil {
		fmt.Fprintf(os.Stderr, "%s: mounts share the machine's network: %v\n", name, err)
		f.unbridge()
	}
	return f, f.startPlainNodes()
}

// chooseAddresses finds a free port for each node.
func (f *farm) chooseAddresses() error {
	for range cmp.Or(f.size, farmNodes) {
		l, err := net.Listen("tcp", f.host+":0")
		if err != nil {
			return err
		}
		defer l.Close()
		f.addrs = append(f.addrs, l.Addr().String())
	}
	return nil
}

func (f *farm) startPlainNodes() error {
	if err := f.chooseAddresses(); err != nil {
		return err
	}
	return f.startFounders()
}

// startFounders starts a plain node at each of f.addrs.
func (f *farm) startFounders() error {
	var founders []string
	for i, addr := range f.addrs {
		founders = append(founders, fmt.Sprintf("n%d=%s", i, addr))
	}
	for i, addr := range f.addrs {
		id := fmt.Sprintf("n%d", i)
		err := f.startNode(id, "--insecure-listen", "--id", id, "--listen", addr, "--data", filepath.Join(f.dir, id),
			"--bootstrap", strings.Join(founders, ","))
		if err != nil {
			return err
		}
	}
	return nil
}

func (f *farm) startNode(id string, flags ...string) error {
	cmd, err := f.spawn(id+".log", f.c.dfs, append([]string{"server"}, flags...)...)
	if err == nil {
		f.nodes = append(f.nodes, cmd)
	}
	return err
}

// where says how the mounts are connected, for the report.
func (f *farm) where() string {
	if f.net == "" {
		return "on loopback"
	}
	return "in network namespaces of their own"
}

// execute runs a program. Its output is shown only in an error.
func execute(program string, args ...string) error {
	cmd := exec.Command(program, args...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w: %s", cmd, err, strings.TrimSpace(string(out)))
	}
	return nil
}

// bridge makes the network, of addresses that are set aside for benchmarks (198.18.0.0/15). Its hardware address is fixed: else it is
// the lowest of its ports', and changes as they come and go, after which the mounts reach nobody for some seconds.
func (f *farm) bridge() error {
	id := os.Getpid() & 0xffff
	f.net = fmt.Sprintf("dfsb%04x", id)
	f.host = fmt.Sprintf("198.%d.%d.1", 18+id>>15, id>>7&0xff)
	for _, args := range [][]string{{"link", "add", f.net, "address", fmt.Sprintf("02:00:00:00:%02x:%02x", id>>8, id&0xff), "type", "bridge"}, {"addr", "add", f.host + "/24", "dev", f.net}, {"link", "set", f.net, "up"}} {
		if err := execute("ip", args...); err != nil {
			return err
		}
	}
	return nil
}

func (f *farm) unbridge() {
	if f.net != "" {
		_ = execute("ip", "link", "del", f.net)
	}
	f.net, f.host = "", "127.0.0.1"
}

// namespace makes one with an address on the bridge and returns its name; "" on loopback.
func (f *farm) namespace() (string, error) {
	if f.net == "" {
		return "", nil
	}
	f.spaces++
	name, veth := fmt.Sprintf("%s-%d", f.net, f.spaces), fmt.Sprintf("%sv%d", f.net, f.spaces)
	addr := fmt.Sprintf("%s.%d/24", strings.TrimSuffix(f.host, ".1"), 1+f.spaces)
	for _, args := range [][]string{{"netns", "add", name}, {"link", "add", veth, "type", "veth", "peer", "name", "eth0", "netns", name},
		{"link", "set", veth, "master", f.net, "up"}, {"-n", name, "addr", "add", addr, "dev", "eth0"},
		{"-n", name, "link", "set", "eth0", "up"}, {"-n", name, "link", "set", "lo", "up"}} {
		if err := execute("ip", args...); err != nil {
			return name, err
		}
	}
	return name, nil
}

func (f *farm) spawn(log, path string, args ...string) (*exec.Cmd, error) {
	out, err := os.Create(filepath.Join(f.dir, log))
	if err != nil {
		return nil, err
	}
	defer out.Close()
	if f.c.profiles != "" {
		addr, err := f.debugAddr()
		if err != nil {
			return nil, err
		}
		args = append(args, debugFlag, addr)
	}
	if namespace := f.namespaceOf[log]; namespace != "" {
		path, args = "nsenter", append([]string{"--net=" + namespace, path}, args...)
	}
	cmd := exec.Command(path, args...)
	if standsForSeveralBoxes := len(f.addrs) > 1 && f.namespaceOf[log] == ""; standsForSeveralBoxes {
		cmd.Env = append(os.Environ(), transport.LocalVariable+"=off")
	}
	cmd.Stdout, cmd.Stderr = out, out
	return cmd, startChild(cmd)
}

// mount adds a mount in a namespace of its own and waits for it; more are flags of dfs mount.
func (f *farm) mount(more ...string) (*farmMount, error) {
	space, err := f.namespace()
	m := &farmMount{space: space}
	f.mounts = append(f.mounts, m)
	if err != nil {
		return m, err
	}
	name := fmt.Sprintf("mnt%d", len(f.mounts))
	m.dir, m.log = filepath.Join(f.dir, name), filepath.Join(f.dir, name+".log")
	if err := os.MkdirAll(m.dir, 0o755); err != nil {
		return m, err
	}
	return m, f.remount(m, more...)
}

// remount mounts m's directory (again).
func (f *farm) remount(m *farmMount, more ...string) error {
	path, args := f.c.dfs, append(append([]string{"mount", "--foreground"}, more...), strings.Join(f.addrs, ","), m.dir)
	if m.space != "" { // not ip netns exec, which would hide the mount from everybody else
		path, args = "nsenter", append([]string{"--net=/run/netns/" + m.space, f.c.dfs}, args...)
	}
	cmd, err := f.spawn(filepath.Base(m.log), path, args...)
	if err != nil {
		return err
	}
	m.cmd = cmd
	if err := awaitMount(m.dir); err != nil {
		log, _ := os.ReadFile(m.log)
		return fmt.Errorf("%w:\n%s", err, log)
	}
	return nil
}

// awaitMount waits until dir is on another device than its parent.
func awaitMount(dir string) error {
	return awaitEvery(time.Millisecond, func() error {
		var parent, own syscall.Stat_t
		err := cmp.Or(syscall.Stat(filepath.Dir(dir), &parent), syscall.Stat(dir, &own))
		if err != nil || own.Dev == parent.Dev {
			return fmt.Errorf("no mount has appeared at %s", dir)
		}
		return nil
	})
}

// unmount flushes and ends a mount; its directory and namespace stay.
func (f *farm) unmount(m *farmMount) error {
	if m.cmd == nil {
		return nil
	}
	err := execute(f.c.dfs, "umount", m.dir)
	if err != nil {
		_ = m.cmd.Process.Kill()
		_ = syscall.Unmount(m.dir, syscall.MNT_DETACH)
	}
	_ = m.cmd.Wait()
	m.cmd = nil
	return err
}

// stop ends everything and removes the data and the network.
func (f *farm) stop() (err error) {
	for _, m := range f.mounts {
		err = cmp.Or(err, f.unmount(m))
		_ = os.Remove(filepath.Join("/var/lib/dfs", mounting.FileName(m.dir, ".json"))) // the mount's session file
		if m.space != "" {
			_ = execute("ip", "netns", "del", m.space)
		}
	}
	for _, n := range f.nodes {
		_ = n.Process.Signal(syscall.SIGTERM)
	}
	for _, n := range f.nodes {
		kill := time.AfterFunc(farmWait, func() { _ = n.Process.Kill() })
		_ = n.Wait()
		kill.Stop()
	}
	f.unbridge()
	return cmp.Or(err, os.RemoveAll(f.dir))
}

// withFarm runs measure on a farm with that many mounts.
func withFarm(c config, name string, mounts int, measure func(f *farm) ([]result, error)) (r []result, err error) {
	f, err := startFarm(c, name)
	defer func() { err = cmp.Or(err, f.stop()) }()
	for i := 0; i < mounts && err == nil; i++ {
		_, err = f.mount()
	}
	if err != nil {
		return nil, err
	}
	return measure(f)
}
