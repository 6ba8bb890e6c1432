package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// dfsSystem is a cluster of three nodes on loopback. Nodes and mounts have their default options.
type dfsSystem struct {
	c    config
	tls  bool
	pool bool
	farm *farm

	poolFlags []string // of dfs pool enable
}

func (s *dfsSystem) start(dir string) error {
	s.farm = &farm{c: s.c, dir: dir, host: "127.0.0.1"}
	startNodes := s.farm.startPlainNodes
	if s.tls {
		startNodes = s.farm.startTLSNodes
	}
	if err := startNodes(); err != nil || !s.pool {
		return err
	}
	return s.startPool()
}

// startPool gives each node a directory as its disk, and enables the pool.
func (s *dfsSystem) startPool() error {
	for i := range farmNodes {
		dir, err := os.MkdirTemp(s.farm.dir, "disk")
		if err != nil {
			return err
		}
		if err := s.administer(i, "disk", "add", "--node", fmt.Sprint("n", i), dir); err != nil {
			return err
		}
	}
	return s.administer(0, append([]string{"pool", "enable"}, s.poolFlags...)...)
}

// administer repeats a command on a node's machine until it succeeds.
func (s *dfsSystem) administer(node int, args ...string) error {
	return await(func() error {
		if !s.tls {
			return execute(s.c.dfs, append(args, "--cluster", strings.Join(s.farm.addrs, ","))...)
		}
		_, err := s.farm.command(fmt.Sprint("n", node), args...)
		return err
	})
}

// configFlags returns the flags that give a mount or a file command its certificate.
func (s *dfsSystem) configFlags() []string {
	if s.tls {
		return []string{"--config", s.farm.configOf("desk")}
	}
	return nil
}

// clientFlags returns the flags that connect a file command to the cluster.
func (s *dfsSystem) clientFlags() []string {
	return append(s.configFlags(), "--cluster", strings.Join(s.farm.addrs, ","))
}

func (s *dfsSystem) mount(n int) (string, error) {
	if n < len(s.farm.mounts) {
		m := s.farm.mounts[n]
		return m.dir, s.farm.remount(m, s.configFlags()...)
	}
	m, err := s.farm.mount(s.configFlags()...)
	return m.dir, err
}

func (s *dfsSystem) unmount(n int) error { return s.farm.unmount(s.farm.mounts[n]) }

func (s *dfsSystem) processes() []process {
	var list []process
	add := func(name string, cmd *exec.Cmd) {
		if cmd != nil {
			list = append(list, process{name: name, pid: cmd.Process.Pid, debugAddr: debugAddrOf(cmd)})
		}
	}
	for i, m := range s.farm.mounts {
		add([]string{"mount", "mount2"}[i], m.cmd)
	}
	for i, node := range s.farm.nodes {
		add(fmt.Sprint("n", i), node)
	}
	return list
}

func (s *dfsSystem) stop() error { return s.farm.stop() }
