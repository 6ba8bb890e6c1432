package main

import (
	"cmp"
	"fmt"
	"path/filepath"
)

const (
	nodeMemoryFiles, nodeMemoryFileBytes = 1_000_000, 4 << 10
	nodeMemoryMax                        = 512 << 20
)

// benchNodeMemory measures the nodes' peak memory over the life of a cluster with TLS, a pool and many small files.
// The full count takes 8 GiB of disk on each of the three nodes.
func benchNodeMemory(c config) (_ []result, err error) {
	s := source{farm: &farm{c: c, dir: filepath.Join(c.dir, "nodememory"), host: "127.0.0.1"}}
	defer func() { err = cmp.Or(err, s.stop()) }()
	if err := s.startTLSNodes(); err != nil {
		return nil, err
	}
	system := dfsSystem{c: c, farm: s.farm, tls: true}
	if err := system.startPool(); err != nil {
		return nil, err
	}
	m, err := s.mount("--config", s.configOf("desk"))
	if err != nil {
		return nil, err
	}
	s.root = m.dir
	files := make([]int, nodeMemoryFiles/c.shrink)
	for i := range files {
		files[i] = i
	}
	tenth := len(files) / 10
	small, err := s.peakAfterWalks(files[:tenth])
	if err != nil {
		return nil, err
	}
	large, err := s.peakAfterWalks(files[tenth:])
	return []result{{
		name:  fmt.Sprintf("a node's peak memory through find, du and fsck of %d files", len(files)),
		value: fmt.Sprintf("%d MiB", large/mebi), against: fmt.Sprintf("for a tenth of the files: %d MiB", small/mebi),
		bound: fmt.Sprintf("under %d MiB", nodeMemoryMax/mebi), met: large < nodeMemoryMax,
	}}, err
}

// peakAfterWalks adds files, mounts anew, and runs find, dfs du and dfs fsck. It returns the highest
// peak of any node.
func (s source) peakAfterWalks(files []int) (peak int64, _ error) {
	if err := cmp.Or(s.write(files, nodeMemoryFileBytes), s.unmount(s.mounts[0])); err != nil {
		return 0, err
	}
	if err := s.remount(s.mounts[0], "--config", s.configOf("desk")); err != nil {
		return 0, err
	}
	if err := execute("find", s.root, "-size", "+1M"); err != nil { // -size makes it stat each file
		return 0, err
	}
	for _, command := range []string{"du", "fsck"} {
		if _, err := s.command("n0", command); err != nil {
			return 0, err
		}
	}
	for _, node := range s.nodes {
		peak = max(peak, peakResident(node.Process.Pid))
	}
	return peak, nil
}
