package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"

	"dfs/bench/lab"
	"dfs/cmd/dfs/cli/workload"
	"dfs/pool/report"
)

// dfsSystem is a cluster on loopback. Nodes and mounts have their default options.
type dfsSystem struct {
	c    config
	tls  bool
	pool bool
	farm *farm

	nodes     int      // 0 means farmNodes
	poolFlags []string // of dfs pool enable
	loopDisks *lab.Lab // nil if the disks are directories

	mountsOnNode bool // the measured mounts have the first node's configuration, as a box's own mount has
	hasIdleMount bool // such a mount runs beside the measured ones
	idleMounts   []*farmMount
}

func (s *dfsSystem) start(dir string) error {
	s.farm = &farm{c: s.c, dir: dir, host: "127.0.0.1", size: s.nodes}
	startNodes := s.farm.startPlainNodes
	if s.tls {
		startNodes = s.farm.startTLSNodes
	}
	if err := startNodes(); err != nil || !s.pool {
		return err
	}
	if err := s.startPool(); err != nil || !s.hasIdleMount {
		return err
	}
	idle := &farmMount{dir: dir + "/idle", log: dir + "/idle.log"}
	if err := os.Mkdir(idle.dir, 0o755); err != nil {
		return err
	}
	s.idleMounts = []*farmMount{idle}
	return s.farm.remount(idle, "--config", s.farm.configOf("n0"))
}

// poolDisks is the number of disks in the pool of a dfsSystem.
const poolDisks = 3

// startPool gives disks to the nodes in turn, and enables the pool.
func (s *dfsSystem) startPool() error {
	for disk := range poolDisks {
		i := disk % len(s.farm.nodes)
		dir, err := s.newDisk(disk)
		if err != nil {
			return err
		}
		if err := s.administer(i, "disk", "add", "--node", fmt.Sprint("n", i), dir); err != nil {
			return err
		}
	}
	if err := s.administer(0, append([]string{"pool", "enable"}, s.poolFlags...)...); err != nil {
		return err
	}
	if hasStandby := len(s.farm.nodes) == 1; hasStandby {
		return await(s.checkStandby)
	}
	return nil
}

// checkStandby fails until the standby follows the store. From then on, commits wait for it.
func (s *dfsSystem) checkStandby() error {
	text, _ := s.farm.command("n0", "pool", "status", "--json") // it may exit with an error and still print the status
	var status report.Pool
	if err := json.Unmarshal(text, &status); err != nil {
		return fmt.Errorf("dfs pool status: %w", err)
	}
	if status.Standby == nil || status.Standby.State != report.StandbyFollowing {
		return fmt.Errorf("the standby does not follow: %+v", status.Standby)
	}
	return nil
}

// newDisk returns a directory. A node takes only one disk on each file system, so a lone node gets loop devices.
func (s *dfsSystem) newDisk(n int) (string, error) {
	if len(s.farm.nodes) >= poolDisks {
		return os.MkdirTemp(s.farm.dir, "disk")
	}
	if s.loopDisks == nil {
		s.loopDisks = new(lab.Lab)
	}
	// It lies beside the farm's directory, which is removed first.
	disk, err := s.loopDisks.AddDisk(fmt.Sprint(s.farm.dir, "-disk", n), 16*gibi, lab.Limits{})
	if err != nil {
		return "", err
	}
	return disk.Dir, nil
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

// awaitPooled waits until the store is too empty to hold a tenth of a file of that size, so that the pool has the rest.
func (s *dfsSystem) awaitPooled(fileBytes int64) error {
	if !s.pool {
		return nil
	}
	return await(func() error {
		stored, err := s.storedBytes()
		if err == nil && stored > fileBytes/10 {
			return fmt.Errorf("a file of %d MiB is not in the pool: the store holds %d MiB", fileBytes/mebi, stored/mebi)
		}
		return err
	})
}

func (s *dfsSystem) storedBytes() (int64, error) {
	args := []string{"status", "--json", "--cluster", strings.Join(s.farm.addrs, ",")}
	if s.tls {
		args = append(args, "--config", s.farm.configOf("n0"))
	}
	status, err := exec.Command(s.c.dfs, args...).Output() // a warning fails it too
	match := storeUsed.FindSubmatch(status)
	if match == nil {
		return 0, fmt.Errorf("dfs status does not report the store's use: %v", err)
	}
	blocks, err := strconv.ParseInt(string(match[1]), 10, 64)
	return blocks * workload.BlockBytes, err
}

// configFlags returns the flags that give a mount or a file command its certificate.
func (s *dfsSystem) configFlags() []string {
	switch {
	case s.mountsOnNode:
		return []string{"--config", s.farm.configOf("n0")}
	case s.tls:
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

func (s *dfsSystem) stop() error {
	s.farm.mounts = append(s.farm.mounts, s.idleMounts...)
	err := s.farm.stop()
	if s.loopDisks != nil {
		err = cmp.Or(err, s.loopDisks.Close())
	}
	return err
}
