package main

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"dfs/cmd/dfs/cli/workload"
)

// boxBound is what a row must reach on the layouts that match a regular expression. A zero field sets no bound.
type boxBound struct {
	row, layouts string
	least, most  float64 // in the row's unit
	never        bool    // the figure must be 0
	links        float64 // the least, as a multiple of the link
	ofPeer       float64 // the least, as a multiple of MooseFS on the same boxes
	ofCopies     float64 // the least, as a multiple of dfs with three copies on the same boxes

	ofUnencrypted   float64 // the least, as a multiple of dfs without encryption
	overUnencrypted float64 // the most by which the figure may exceed that without encryption, in the row's unit
}

var boxBounds = []boxBound{
	{row: "write1", layouts: `^pool-[36]$`, links: 0.95},
	{row: "write1", layouts: `^pool-.*-(hdd|bbr)$`, links: 0.9},
	{row: "read1", layouts: `^(pool|store)-[36]$`, links: 0.95},
	{row: "read1", layouts: `^pool-[36]-bbr$`, links: 0.9},
	{row: "write3", layouts: `^pool-[36]$`, ofPeer: 0.97},
	{row: "writefair", layouts: `^pool-[36]$`, least: 0.8},
	{row: "read3", layouts: `^(pool|store)-[36]$`, ofPeer: 0.97},
	{row: "readfair", layouts: `^pool-[36]$`, least: 0.8},
	{row: "photos", layouts: `^pool-3$`, links: 0.85},
	{row: "small", layouts: `^pool-3-hdd$`, links: 0.9},
	{row: "write8", layouts: `^pool-3$`, links: 0.85},
	{row: "write16", layouts: `^pool-3-hdd$`, links: 0.9},
	{row: "dfscp", layouts: `^pool-3$`, links: 0.85},
	{row: "diskbytes", layouts: `^pool-`, most: 1.1},
	{row: "syncbeside", layouts: `^pool-3$`, ofPeer: 1},
	{row: "syncworst", layouts: `^(pool|store)-3$`, most: 0.5},
	{row: "lsbeside", layouts: `^(pool|parity1)-3$`, most: 0.3},
	{row: "lsuploads", layouts: `^(pool|parity1)-3$`, links: 0.85},
	{row: "savebeside", layouts: `^(pool|parity1)-3$`, most: 0.3},
	{row: "saveuploads", layouts: `^(pool|parity1)-3$`, links: 0.85},
	{row: "ends", layouts: `^(pool|store)-`, most: 15},
	{row: "slowdisk", layouts: `^pool-`, links: 0.85},
	{row: "pausedisk", layouts: `^pool-`, most: 3},
	{row: "pausebox", layouts: `^pool-`, most: 3},
	{row: "pauseleader", layouts: `^pool-`, most: 3},
	{row: "heal", layouts: `^pool-6$`, links: 2},
	{row: "healread", layouts: `^pool-6$`, links: 0.7},
	{row: "memory", layouts: `^(pool|store)-`, most: mountCacheBytes/mebi + 150},

	{row: "diskspace", layouts: `^parity1-3`, most: 1.6},
	{row: "diskspace", layouts: `^parity2-6`, most: 1.65},
	{row: "write1", layouts: `^parity.-[36]$`, links: 0.95},
	{row: "small", layouts: `^parity1-3-hdd`, links: 0.9},
	{row: "smallread", layouts: `^parity1-3-hdd`, links: 0.8},
	{row: "read1", layouts: `^parity.-[36]$`, links: 0.95},
	{row: "readdown", layouts: `^parity`, links: 0.85},
	{row: "write3", layouts: `^parity2-6$`, ofCopies: 1.15},
	{row: "write1", layouts: `^parity.*-hdd$`, ofCopies: 0.8},
	{row: "read1", layouts: `^parity.*-hdd$`, ofCopies: 0.8},
	{row: "rebuild", layouts: `^parity`, links: 0.8},
	{row: "convertread", layouts: `^parity`, links: 0.7},
	{row: "pausebox", layouts: `^parity`, most: 3},
	{row: "nodememory", layouts: `^parity`, most: 256},

	{row: "localwrite", layouts: `^parity1-1$`, least: 2},
	{row: "localread", layouts: `^parity1-1$`, least: 2.4},
	{row: "poolsize", layouts: `^parity1-1`, least: 0.9},
	{row: "forecast", layouts: `^parity1-1`, least: 0.95},
	{row: "forecast", layouts: `^parity1-1`, most: 1.05},
	{row: "steadyfiles", layouts: `^parity1-1`, least: 1},
	{row: "failedcalls", layouts: `^parity1-1`, never: true},
	{row: "unsafesteps", layouts: `^parity1-1`, never: true},

	{row: "wrongfiles", layouts: `^parity1-1`, never: true},
	{row: "lostage", layouts: `^parity1-1`, never: true},
	{row: "importlost", layouts: `^parity1-1`, never: true},
	{row: "importlag", layouts: `^parity1-1`, most: 60},
	{row: "standbysync", layouts: `^parity1-1`, least: 0.9},
	{row: "standbysync16", layouts: `^parity1-1`, least: 1.5},
	{row: "fastsync", layouts: `^parity1-1`, least: 0.9},
	{row: "standbycreate", layouts: `^parity1-1`, least: 0.8},
	{row: "standbywrite", layouts: `^parity1-1`, least: 0.9},
	{row: "adopt", layouts: `^parity1-1`, most: 3},
	{row: "importadopt", layouts: `^parity1-1`, most: 3},
	{row: "buildmemory", layouts: `^parity1-1`, most: 256},
	{row: "importmemory", layouts: `^parity1-1`, most: 256},

	{row: "write1", layouts: `^encrypted-`, ofUnencrypted: 0.97},
	{row: "read1", layouts: `^encrypted-`, ofUnencrypted: 0.97},
	{row: "powercut", layouts: `^encrypted-`, overUnencrypted: 5},
}

func (r results) missedBoxBounds() (missed error) {
	for _, b := range boxBounds {
		for _, layout := range slices.Concat(boxLayouts, encryptionLayouts) {
			missed = errors.Join(missed, r.checkBoxBound(b, layout))
		}
	}
	return missed
}

func (r results) checkBoxBound(b boxBound, layout string) error {
	f := r.figure(b.row, layout)
	if len(f.Rounds) == 0 || !regexp.MustCompile(b.layouts).MatchString(layout) {
		return nil
	}
	_, boxes, _ := strings.Cut(layout, "-")
	link, peer := r.figure("link", layout).Median, r.figure(b.row, "moosefs-"+boxes).Median
	bound := max(b.least, b.links*link, b.ofPeer*peer, b.ofCopies*r.figure(b.row, "pool-"+boxes).Median)
	unencrypted := r.figure(b.row, "unencrypted-"+boxes).Median
	bound = max(bound, b.ofUnencrypted*unencrypted)
	met := f.Median >= bound
	if b.overUnencrypted > 0 && unencrypted > 0 {
		b.most = unencrypted + b.overUnencrypted
	}
	if b.most > 0 || b.never {
		bound = b.most
		met = f.Median <= bound
	}
	if met {
		return nil
	}
	unit := workload.Unit(r.Rows[r.index(b.row)].Unit)
	return fmt.Errorf("%s on %s: %s misses %s", b.row, layout, unit.Format(f.Median), unit.Format(bound))
}
