package main

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"os"
	"slices"

	"dfs/bench/lab"
	"dfs/pool/slot"
)

// parityDisks are the disks of five boxes. No single width can fill them.
var parityDisks = [][]int64{{1600 * mebi}, {800 * mebi}, {400 * mebi, 400 * mebi}, {600 * mebi}, {300 * mebi}}

// benchParity fills a pool of unequal disks, with each parity.
func benchParity(c config) (r []result, _ error) {
	for parity := 1; parity <= slot.ParityMax; parity++ {
		lines, err := fillWithParity(c, parity)
		if r = append(r, lines...); err != nil {
			return r, err
		}
	}
	return r, nil
}

func fillWithParity(c config, parity int) (_ []result, err error) {
	software := siteDFS{pool: true, parity: parity, storeSize: "64M"}
	s, err := startSite(context.Background(), c, software, parityDisks, lab.Limits{})
	defer func() { err = cmp.Or(err, s.stop()) }()
	if err != nil {
		return nil, err
	}
	usable, usableErr := s.usableWithParity()
	predicted, dfErr := freeBytes(s.desks[0].mnt)
	if err := cmp.Or(usableErr, dfErr, os.Mkdir(s.work(0, ""), 0o755)); err != nil {
		return nil, err
	}
	written, err := s.writeUpTo("a", 2*usable)
	ofUsable, ofWritten := float64(written)/float64(usable), float64(predicted)/float64(written)
	name := fmt.Sprintf("parity %d: ", parity)
	return []result{
		{name + "written before ENOSPC, on unequal disks", fmt.Sprintf("%d MiB = %.2f x", written/mebi, ofUsable),
			fmt.Sprintf("usable: %d MiB", usable/mebi), "at least 0.88 x", ofUsable >= 0.88},
		{name + "df of the empty cluster", fmt.Sprintf("%d MiB = %.2f x", predicted/mebi, ofWritten),
			"what was written", "0.97 to 1.03 x", ofWritten >= 0.97 && ofWritten <= 1.03},
	}, err
}

// usableWithParity returns the minimum, over j from 0 to the parity, of 4 · (the free space without the j largest boxes) /
// (4 + parity − j).
func (s *site) usableWithParity() (int64, error) {
	var free []int64
	for _, b := range s.boxes {
		f, err := b.freeBytes()
		if err != nil {
			return 0, err
		}
		free = append(free, f)
	}
	slices.Sort(free)
	usable := int64(math.MaxInt64)
	for j := range s.parity() + 1 {
		var sum int64
		for _, f := range free[:len(free)-j] {
			sum += f
		}
		usable = min(usable, slot.WidthMax*sum/int64(slot.WidthMax+s.parity()-j))
	}
	return usable, nil
}
