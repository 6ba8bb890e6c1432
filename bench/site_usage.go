package main

import (
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// usage is a host's counters: MB received and sent, MB read and written on its first disk, and hundredths of CPU seconds.
type usage [5]float64

func (b *box) usage() (u usage) {
	link, _ := b.Traffic() // a counter that cannot be read shows as 0
	u[0], u[1] = float64(link.In)/1e6, float64(link.Out)/1e6
	if len(b.disks) > 0 {
		disk, _ := b.disks[0].Traffic()
		u[2], u[3] = float64(disk.Out)/1e6, float64(disk.In)/1e6
	}
	for _, cmd := range b.processes {
		used, _ := cpu(cmd.Process.Pid)
		u[4] += 100 * used.Seconds()
	}
	return u
}

// profile begins to watch a row if -profiles is set. The function that it returns prints how busy each host was, and
// saves the CPU profiles.
func (s *site) profile(row string) (end func()) {
	if s.c.profiles == "" {
		return func() {}
	}
	start, before, profiles := time.Now(), map[*box]usage{}, map[*box]*cpuProfile{}
	for _, b := range s.hosts() {
		before[b] = b.usage()
		_ = b.Do(func() error {
			profiles[b] = startProfile(b.debugAddr(), filepath.Join(s.c.profiles, s.layout+"-"+row+"-"+b.name+".pprof"))
			return nil
		})
	}
	return func() {
		for _, b := range s.hosts() {
			u := b.usage()
			for i := range u {
				u[i] = (u[i] - before[b][i]) / time.Since(start).Seconds()
			}
			fmt.Fprintf(os.Stderr, "  %s %-5s MB/s: in %4.1f, out %4.1f, read %4.1f, written %4.1f; CPU %3.0f%%\n",
				row, b.name, u[0], u[1], u[2], u[3], u[4])
		}
		for _, p := range profiles {
			p.stop()
		}
		for _, p := range profiles {
			_ = p.save() // a peer has no profile
		}
	}
}

func (b *box) receivedBytes() (int64, error) {
	link, err := b.Traffic()
	return link.In, err
}

func (b *box) writtenBytes() (int64, error) {
	disk, err := b.disks[0].Traffic()
	return disk.In, err
}
