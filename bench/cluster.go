package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/prometheus/procfs"

	"dfs/cmd/dfs/cli/devcluster"
)

// dev is a cluster that `dfs dev` runs.
type dev struct {
	c         config
	data, mnt string
	state     devcluster.State
}

// startDev starts a cluster in a directory of its own; more are flags of dfs dev.
func startDev(c config, name string, more ...string) (*dev, error) {
	d := &dev{c: c, data: filepath.Join(c.dir, name), mnt: filepath.Join(c.dir, name+"-mnt")}
	return d, d.start(more...)
}

func (d *dev) start(more ...string) error {
	args := append([]string{"dev", "--background", "--data", d.data}, more...)
	if err := execute(d.c.dfs, append(args, d.mnt)...); err != nil {
		return err
	}
	b, err := os.ReadFile(filepath.Join(d.data, "dev.json"))
	if err != nil {
		return err
	}
	return json.Unmarshal(b, &d.state)
}

func (d *dev) pids() []int {
	list := []int{d.state.PID, d.state.MountPID}
	for _, n := range d.state.Nodes {
		list = append(list, n.PID)
	}
	return list
}

// stop ends the cluster and removes its data.
func (d *dev) stop() error {
	if err := execute(d.c.dfs, "dev", "stop", "--data", d.data); err != nil {
		return err
	}
	return os.RemoveAll(d.data)
}

// kill ends every process at once with SIGKILL.
func (d *dev) kill() {
	for _, pid := range d.pids() {
		_ = syscall.Kill(pid, syscall.SIGKILL)
	}
	for _, pid := range d.pids() {
		for range 200 {
			if syscall.Kill(pid, 0) == syscall.ESRCH {
				break
			}
			time.Sleep(10 * time.Millisecond)
		}
	}
	_ = syscall.Unmount(d.mnt, syscall.MNT_DETACH)
}

// pss is the proportional set size of a process, in bytes.
func pss(pid int) (int64, error) {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return 0, err
	}
	memory, err := p.ProcSMapsRollup()
	return int64(memory.Pss), err
}

// cpu is the processor time a process has used.
func cpu(pid int) (time.Duration, error) {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return 0, err
	}
	stat, err := p.Stat()
	return time.Duration(stat.UTime+stat.STime) * 10 * time.Millisecond, err
}
