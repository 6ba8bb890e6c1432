package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"dfs/bench/lab"
	"dfs/internal/base/hostfile/durable"
)

// A layout is named SOFTWARE-BOXES. "store" is dfs without a pool, and "parityM" has that parity instead of three copies.
// "encrypted" and "unencrypted" are "pool" on an ext4 that can encrypt.
// With -hdd, the disks do 150 operations a second, and the store and MooseFS's master lie on the machine's own disk.
// With -bbr, TCP uses BBR instead of CUBIC.
// A single box has four disks, which have 4, 4, 8 and 8 parts with -unequal. With -ssd or -hdd, its store has a disk of
// its own.
var layoutName = regexp.MustCompile(
	`^(pool|store|moosefs|parity[12]|encrypted|unencrypted)-([13-9])(-hdd|-unequal|-ssd)?(-bbr)?$`)

const boxDiskBytesPerSecond = 36e6

// boxLayouts are the layouts of -boxes all.
var boxLayouts = []string{
	"pool-3", "moosefs-3", "pool-6", "moosefs-6", "store-3", "pool-3-hdd", "moosefs-3-hdd",
	"pool-3-bbr", "pool-6-bbr",
	"parity1-3", "parity2-6", "parity1-3-hdd",
	"parity1-1", "parity1-1-unequal", "parity1-1-ssd", "parity1-1-hdd",
}

// boxLoad measures some rows on a site.
type boxLoad struct {
	name    string
	run     func(*site, figures) error
	layouts string // a regular expression
	harms   bool   // the next load needs a new site, so there is one round
}

var boxLoads = []boxLoad{
	{"one", (*site).oneClient, `-[3-9]`, false},
	{"three", (*site).threeClients, `-[3-9]`, false},
	{"small", (*site).copySmallFiles, `^(pool|parity1|moosefs)-3(-hdd.*)?$`, false},
	{"sixteen", (*site).sixteenWriters, `^(pool|moosefs)-3(-hdd.*)?$`, false},
	{"photos", (*site).copyPhotos, `^(pool|moosefs)-3$`, false},
	{"eight", (*site).eightWriters, `^(pool|moosefs)-3$`, false},
	{"dfscp", (*site).copyThin, `^pool-3$`, false},
	{"beside", (*site).syncBesideBulk, `-3(-hdd)?$`, false},
	{"ls", (*site).listBesideUploads, `^(pool|parity1)-3$`, false}, // on MooseFS the listings outlast the uploads
	{"save", (*site).saveBesideUploads, `^(pool|parity1|moosefs)-3$`, false},
	{"ends", (*site).readEnds, `-3$`, false},
	{"slowdisk", (*site).writeBesideSlowDisk, `^(pool|moosefs)-6$`, true},
	{"heal", (*site).healIdle, `^pool-6$`, true},
	{"healread", (*site).healBesideReader, `^pool-6$`, true},
	{"losedisk", (*site).loseDisk, `^pool-6$`, true},
	{"losebox", (*site).loseBox, `^(pool-[36]|parity2-6)$`, true},
	{"loseleader", (*site).loseLeader, `^pool-6$`, true},
	{"readdown", (*site).readWithBoxesDown, `^parity.-[36]$`, true},
	{"rebuild", (*site).rebuildDisk, `^parity2-6$`, true},
	{"convertread", (*site).convertBesideReader, `^parity1-3$`, true},
	{"powercut", (*site).readAfterPowerCut, `encrypted-3$`, true},
	{"local", (*site).useLocalMount, `^parity1-1(-unequal)?(-bbr)?$`, true},
	{"movein", (*site).moveIn, `^parity1-1-unequal$`, true},
	{"grow", (*site).growAndShrink, `^parity1-1$`, true},
	{"deadssd", (*site).loseSSDUnderWriter, `^parity1-1-hdd$`, true},
	{"import", (*site).loseSSDInImport, `^parity1-1-hdd$`, true},
	{"adopt", (*site).loseSSDAtRest, `^parity1-1-ssd$`, true},
	{"seeks", (*site).loseSSDWithSeeks, `^parity1-1-hdd$`, true},
	{"standby", (*site).compareWithoutStandby, `^parity1-1-hdd$`, true},
	{"commits", (*site).compareCommits, `^parity1-1-hdd$`, true},
	{"fastcommits", (*site).compareFastCommits, `^parity1-1-hdd$`, true},
}

func boxLoadNames() (names []string) {
	for _, load := range boxLoads {
		names = append(names, load.name)
	}
	return names
}

// runBoxes measures the selected loads on each layout in turn. It fails if a load fails or a figure misses its bound.
func runBoxes(ctx context.Context, c config, machine string) error {
	layouts, turns := strings.Split(c.boxes, ","), 1
	switch c.boxes {
	case "all":
		layouts = boxLayouts
	case "encryption":
		layouts, turns = encryptionLayouts, encryptionTurns
		c.only = cmp.Or(c.only, encryptionLoads)
	}
	selected := strings.Split(cmp.Or(c.only, strings.Join(boxLoadNames(), ",")), ",")
	for _, layout := range layouts {
		unknownEncryption := strings.Contains(layout, "encrypted") && !slices.Contains(encryptionLayouts, layout)
		isOfOneBox := strings.Contains(layout, "-1") || strings.Contains(layout, "-unequal") ||
			strings.Contains(layout, "-ssd")
		unknownOneBox := isOfOneBox && !strings.HasPrefix(layout, "parity1-1")
		if !layoutName.MatchString(layout) || unknownEncryption || unknownOneBox {
			return fmt.Errorf("-boxes: there is no layout %q; choose all, encryption, or from %s", layout, boxLayouts)
		}
	}
	for _, name := range selected {
		if !slices.Contains(boxLoadNames(), name) {
			return fmt.Errorf("-run: there is no load %q on boxes; choose from %s", name, boxLoadNames())
		}
	}
	var failures []error
	r := newResults(machine)
	for _, layout := range slices.Repeat(layouts, turns) {
		loads := slices.DeleteFunc(slices.Clone(boxLoads), func(load boxLoad) bool {
			return !slices.Contains(selected, load.name) || !regexp.MustCompile(load.layouts).MatchString(layout)
		})
		for len(loads) > 0 && ctx.Err() == nil {
			n := cmp.Or(1+slices.IndexFunc(loads, func(load boxLoad) bool { return load.harms }), len(loads))
			if err := measureLayout(ctx, c, layout, loads[:n], r); err != nil {
				failures = append(failures, fmt.Errorf("%s: %w", layout, err))
			}
			loads = loads[n:]
		}
		if c.json != "" {
			failures = append(failures, r.addTo(c.json))
		}
	}
	fmt.Print(r.boxTable(layouts))
	return errors.Join(append(failures, r.missedBoxBounds(), ctx.Err())...)
}

const hardDiskOperationsPerSecond = 150

func startLayout(ctx context.Context, c config, layout string) (*site, error) {
	parts := layoutName.FindStringSubmatch(layout)
	boxes, _ := strconv.Atoi(parts[2]) // it is a digit
	limits := lab.Limits{BytesPerSecond: boxDiskBytesPerSecond}
	hardDisks, storeSize := parts[3] == "-hdd", ""
	if hardDisks {
		limits.OperationsPerSecond = hardDiskOperationsPerSecond
		storeSize = "4G"
	}
	if parts[4] != "" {
		c.congestion = lab.BBR
	}
	if boxes == 1 {
		return startOneBox(ctx, c, parts[3], limits)
	}
	parity, _ := strconv.Atoi(strings.TrimPrefix(parts[1], "parity")) // 0 for the others
	var sw software = siteDFS{pool: parts[1] != "store", parity: parity, storeSize: storeSize, encrypt: parts[1] == "encrypted"}
	if strings.HasSuffix(parts[1], "encrypted") {
		c.fileSystem = lab.EncryptableExt4
	}
	if parts[1] == "moosefs" {
		sw = siteMooseFS{masterApart: hardDisks}
	}
	return startSite(ctx, c, sw, slices.Repeat([][]int64{{8 * gibi}}, boxes), limits)
}

// measureLayout runs loads on one new site.
func measureLayout(ctx context.Context, c config, layout string, loads []boxLoad, r *results) (err error) {
	s, err := startLayout(ctx, c, layout)
	defer func() { err = errors.Join(err, s.stop()) }()
	if err != nil {
		return err
	}
	link, err := lab.LinkSpeed(s.desks[0].Host, s.desks[1].Host)
	if err != nil {
		return err
	}
	r.addBoxRound(layout, c.shrink, figures{"link": link / 1e6})
	for _, load := range loads {
		for round := 0; round < c.rounds && (round == 0 || !load.harms); round++ {
			f, err := s.runLoad(load, layout)
			if err != nil {
				return fmt.Errorf("%s: %w", load.name, err)
			}
			r.addBoxRound(layout, c.shrink, f)
		}
	}
	peak := max(s.mountPeakBytes, s.desks[0].peakBytes())
	r.addBoxRound(layout, c.shrink, figures{"memory": float64(peak) / mebi})
	if s.parity() > 0 && len(s.boxes) > farmNodes { // the first storage node never loses power
		r.addBoxRound(layout, c.shrink, figures{"nodememory": float64(s.boxes[farmNodes].peakBytes()) / mebi})
	}
	return nil
}

// runLoad runs one round in a directory of its own.
func (s *site) runLoad(load boxLoad, layout string) (figures, error) {
	f, dir, start := figures{}, s.work(0, ""), time.Now()
	if err := os.Mkdir(dir, 0o755); err != nil {
		return nil, err
	}
	s.layout = layout
	err := load.run(s, f)
	fmt.Fprintf(os.Stderr, "%s %-13s %-10s %s (%v)\n", time.Now().Format(time.TimeOnly), layout, load.name, f, time.Since(start).Round(time.Second))
	if err != nil || load.harms {
		return f, err
	}
	return f, cmp.Or(os.RemoveAll(dir), durable.SyncDir(s.desks[0].mnt), s.cool())
}
