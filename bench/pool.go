package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"syscall"
	"time"

	"dfs/bench/lab"
	"dfs/cmd/dfs/cli/workload"
)

// unequalDisks are the disks of five boxes. The last box is so large that three copies cannot fill it.
var unequalDisks = [][]int64{{400 * mebi}, {800 * mebi}, {500 * mebi, 700 * mebi}, {1000 * mebi}, {3000 * mebi}}

const poolFileBytes = 64 * mebi

var storeUsed = regexp.MustCompile(`"UsedBlocks": *(\d+)`)

// benchPool fills a pool of unequal disks, empties it, and adds a disk.
func benchPool(c config) (r []result, err error) {
	software := siteDFS{pool: true, storeSize: "64M", eraseAtOnce: true}
	s, err := startSite(context.Background(), c, software, unequalDisks, lab.Limits{})
	defer func() { err = cmp.Or(err, s.stop()) }()
	if err == nil {
		err = os.Mkdir(s.work(0, ""), 0o755)
	}
	for _, step := range []func() ([]result, error){s.fillPool, s.emptyPool, s.growPool} {
		if err == nil {
			var lines []result
			lines, err = step()
			r = append(r, lines...)
		}
	}
	return r, err
}

func freeBytes(dir string) (int64, error) {
	var space syscall.Statfs_t
	err := syscall.Statfs(dir, &space)
	return int64(space.Bavail) * space.Bsize, err
}

func (b *box) freeBytes() (total int64, _ error) {
	for _, disk := range b.disks {
		free, err := freeBytes(disk.Dir)
		if err != nil {
			return 0, err
		}
		total += free
	}
	return total, nil
}

// usableBytes returns the largest U for which the boxes have room for three copies, with at most U on each.
func (s *site) usableBytes() (usable int64, _ error) {
	for step := int64(8 * gibi); step >= mebi; step /= 2 {
		room, err := s.sum(func(b *box) (int64, error) {
			free, err := b.freeBytes()
			return min(free, usable+step), err
		})
		if err != nil {
			return 0, err
		}
		if room >= peerCopies*(usable+step) {
			usable += step
		}
	}
	return usable, nil
}

// writeUpTo writes files until they have total bytes or the cluster is full. It returns their size.
func (s *site) writeUpTo(prefix string, total int64) (written int64, _ error) {
	for written < total {
		path := s.work(0, fmt.Sprint(prefix, written))
		err := workload.WriteFile(s.ctx, path, min(poolFileBytes, total-written))
		if info, err := os.Stat(path); err == nil {
			written += info.Size()
		}
		if errors.Is(err, syscall.ENOSPC) {
			break
		} else if err != nil {
			return 0, err
		}
	}
	return written, nil
}

func (s *site) fillPool() ([]result, error) {
	largest := s.boxes[len(s.boxes)-1]
	usable, usableErr := s.usableBytes()
	predicted, dfErr := freeBytes(s.desks[0].mnt)
	tenth, tenthErr := s.writeUpTo("a", usable/10)
	settleErr, early := s.software.settle(s), largest.peakBytes()
	rest, restErr := s.writeUpTo("b", 2*usable)
	written, late := float64(tenth+rest), largest.peakBytes()
	ofUsable, ofWritten := written/float64(usable), float64(predicted)/written
	return []result{
		{"pool: written before ENOSPC, on unequal disks", fmt.Sprintf("%.0f MiB = %.2f x", written/mebi, ofUsable),
			fmt.Sprintf("usable: %d MiB", usable/mebi), "at least 0.9 x", ofUsable >= 0.9},
		{"pool: df of the empty cluster", fmt.Sprintf("%d MiB = %.2f x", predicted/mebi, ofWritten),
			"what was written", "0.9 to 1.1 x", ofWritten >= 0.9 && ofWritten <= 1.1},
		{"pool: a storage node's peak memory", fmt.Sprintf("%d MiB", late/mebi),
			fmt.Sprintf("at a tenth of the data: %d MiB", early/mebi), "under 256 MiB", late < 256*mebi},
	}, cmp.Or(usableErr, dfErr, tenthErr, settleErr, restErr)
}

func (s *site) emptyPool() ([]result, error) {
	status, statusErr := s.poolStatus()
	before, err := s.sum((*box).freeBytes)
	start := time.Now()
	err = cmp.Or(statusErr, err, os.RemoveAll(s.work(0, "")), os.Mkdir(s.work(0, ""), 0o755))
	for now := before; err == nil && now-before < peerCopies*int64(status.UsedBytes) && time.Since(start) < 2*time.Minute; {
		time.Sleep(100 * time.Millisecond)
		now, err = s.sum((*box).freeBytes)
	}
	took := time.Since(start).Round(100 * time.Millisecond)
	return []result{{"pool: space back on the disks after rm, with erase-after 0", took.String(), "-", "within a minute", took <= time.Minute}}, err
}

func (s *site) growPool() ([]result, error) {
	written, err := s.writeUpTo("c", 16*poolFileBytes)
	if err = cmp.Or(err, s.software.settle(s)); err != nil {
		return nil, err
	}
	text, err := s.dfs(s.boxes[0], "status", "--json")
	match := storeUsed.FindStringSubmatch(text)
	if match == nil {
		return nil, fmt.Errorf("dfs status does not report the store's use: %v", err)
	}
	stored, _ := strconv.ParseFloat(match[1], 64) // it consists of digits
	percent := 100 * stored * 4096 / float64(written)

	disk, err := s.lab.AddDisk(s.path(s.boxes[0], "new"), gibi, lab.Limits{})
	if err != nil {
		return nil, err
	}
	size, sizeErr := freeBytes(disk.Dir)
	before, beforeErr := s.pulledBytes()
	s.boxes[0].disks = append(s.boxes[0].disks, disk)
	addErr := cmp.Or(s.administer("disk", "add", disk.Dir), s.software.settle(s))
	after, afterErr := s.pulledBytes()
	usable, usableErr := s.usableBytes()
	// The new disk's share fills it as far as the pool is full.
	share := float64(size) * float64(written) / float64(written+usable)
	moved := float64(after - before)
	return []result{
		{"pool: use of the store by files of 64 MiB", fmt.Sprintf("%.3f%%", percent), "their size", "under 0.1%", percent < 0.1},
		{"pool: moved when a disk is added", fmt.Sprintf("%.0f MiB = %.2f x", moved/mebi, moved/share),
			fmt.Sprintf("the disk's share: %.0f MiB", share/mebi), "some, and at most 1.2 x", moved > 0 && moved <= 1.2*share},
	}, cmp.Or(sizeErr, beforeErr, addErr, afterErr, usableErr)
}

func (s *site) pulledBytes() (total uint64, _ error) {
	status, err := s.poolStatus()
	for _, node := range status.Nodes {
		for _, disk := range node.Disks {
			total += disk.PulledBytes
		}
	}
	return total, err
}
