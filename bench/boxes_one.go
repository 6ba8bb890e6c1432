package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"dfs/bench/lab"
	"dfs/internal/base/parse"
	"dfs/pool/report"
)

var forecastSize = regexp.MustCompile(`other files take ([\d.]+ \w+) .* the pool holds ([\d.]+ \w+)`)

// siteOneBox is dfs on one box, whose store lies apart from the disks. The first desktop's mount runs on that box.
// Each load enables the pool itself.
type siteOneBox struct {
	siteDFS
	hasSSD bool // the store has a disk of its own, which a load may destroy
}

func startOneBox(ctx context.Context, c config, variant string, limits lab.Limits) (*site, error) {
	software := siteOneBox{pool: true, storeSize: "256M"}
	disks := slices.Repeat([]int64{8 * gibi}, 4)
	switch variant {
	case "-ssd", "-hdd":
		software.hasSSD = true
		software.storeSize = "4G"
		disks = slices.Repeat([]int64{34 * gibi}, 4) // from 32 GiB on, a standby's log has the room of a real hard disk
	case "-unequal":
		part := max(256/c.shrink, 64) * mebi
		disks = []int64{4 * part, 4 * part, 8 * part, 8 * part}
	}
	return startSite(ctx, c, software, [][]int64{disks}, limits)
}

func (d siteOneBox) startServers(s *site) (err error) {
	if d.hasSSD {
		if s.boxes[0].ssd, err = s.addSSD(); err != nil {
			return err
		}
	}
	if err := d.startNode(s, 0); err != nil {
		return err
	}
	s.desks[0].Host = s.boxes[0].Host
	s.desks[0].isGuest = true
	return cmp.Or(s.administer(noSchedule...), s.enrol(s.desks[0], "mount", "login"), s.awaitDisks())
}

func (d siteOneBox) mount(s *site, desk *box) error {
	if desk != s.desks[0] {
		return nil
	}
	return d.siteDFS.mount(s, desk)
}

// awaitDisks waits until the leader lists the disks of the last box.
func (s *site) awaitDisks() error {
	last := s.boxes[len(s.boxes)-1]
	hasAll := func(n report.Node) bool { return n.ID == last.name && len(n.Disks) == len(last.disks) }
	return s.awaitPool("the disks of "+last.name, func(p report.Pool) bool {
		return !p.Settling && slices.ContainsFunc(p.Nodes, hasAll)
	})
}

func (s *site) enableAcrossDisks(flags ...string) (string, error) {
	args := strings.Fields("pool enable --parity 1 --across disks")
	return s.dfs(s.boxes[0], append(args, flags...)...)
}

// useLocalMount compares a large write and a cold read with the limit of one disk.
func (s *site) useLocalMount(f figures) error {
	_, err := s.enableAcrossDisks()
	if err = cmp.Or(err, s.cool()); err != nil {
		return err
	}
	size := s.scaled(1024)
	written, _, err := s.writeFiles(1, size)
	if err = cmp.Or(err, s.cool()); err != nil {
		return err
	}
	read, _, err := s.readFiles(1, size)
	f["localwrite"] = written * 1e6 / boxDiskBytesPerSecond
	f["localread"] = read * 1e6 / boxDiskBytesPerSecond
	return err
}

// moveIn takes the forecast for half-full disks. It then replaces the other files by files in dfs, and fills the pool.
func (s *site) moveIn(f figures) error {
	const portions = 16
	var total int64
	sizes := map[*lab.Disk]int64{}
	otherFile := func(d *lab.Disk, portion int) string { return filepath.Join(d.Dir, fmt.Sprint("other", portion)) }
	disks := s.boxes[0].disks
	for _, d := range disks {
		free, err := freeBytes(d.Dir)
		for portion := range portions {
			err = cmp.Or(err, execute("fallocate", "--length", fmt.Sprint(free/2/portions), otherFile(d, portion)))
		}
		if err != nil {
			return err
		}
		total += free
		sizes[d] = free
	}
	forecast, err := s.enableWithForecast(total / 2)
	for portion := 0; portion < portions && err == nil; portion++ {
		_, err = s.writeUpTo(fmt.Sprint(portion, "-"), total/2/portions)
		for _, d := range disks {
			err = cmp.Or(err, os.Remove(otherFile(d, portion)))
		}
	}
	if err = cmp.Or(err, s.software.settle(s)); err != nil {
		return err
	}
	best, err := s.bestPoolBytes(sizes) // before the rest overflows into the store, for which the standby wants more room
	if _, writeErr := s.writeUpTo("rest", total); cmp.Or(err, writeErr) != nil {
		return cmp.Or(err, writeErr)
	}
	status, err := s.poolStatus()
	f["poolsize"] = float64(status.UsedBytes) / float64(best)
	f["forecast"] = float64(forecast) / float64(status.UsedBytes)
	return err
}

// bestPoolBytes returns what the disks have beside the standby's room, without the largest of them. No layout with one
// parity holds more. On four disks, a mix of widths holds that much.
func (s *site) bestPoolBytes(sizes map[*lab.Disk]int64) (int64, error) {
	status, err := s.poolStatus()
	var total, largest int64
	for d, size := range sizes {
		size -= withheldBytes(*cmp.Or(status.Standby, &report.Standby{}), d)
		total += size
		largest = max(largest, size)
	}
	return total - largest, err
}

// withheldBytes returns the room that a disk keeps for the standby.
func withheldBytes(standby report.Standby, d *lab.Disk) int64 {
	if filepath.Dir(standby.Path) != d.Dir {
		return 0
	}
	return int64(standby.RoomBytes)
}

// enableWithForecast returns what the dry run has promised for the time after the move.
func (s *site) enableWithForecast(otherBytes int64) (forecast int64, err error) {
	err = await(func() error { // the disks report the other files with a delay
		out, err := s.enableAcrossDisks("--dry-run")
		match := forecastSize.FindStringSubmatch(out)
		if match == nil {
			return cmp.Or(err, fmt.Errorf("the dry run has no forecast: %s", out))
		}
		if seen, err := parse.Size(match[1]); seen < otherBytes*95/100 { // the text is rounded
			return cmp.Or(err, fmt.Errorf("the dry run misses some of the other files: %s", out))
		}
		forecast, err = parse.Size(match[2])
		return err
	})
	if err != nil {
		return 0, err
	}
	_, err = s.enableAcrossDisks()
	return forecast, cmp.Or(err, s.cool())
}
