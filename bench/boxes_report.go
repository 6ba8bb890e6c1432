package main

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"dfs/cmd/dfs/cli/workload"
)

const boxesResultsFile = "performance-boxes.json"

// boxRow is a figure on boxes.
type boxRow struct {
	name, title string
	unit        workload.Unit
}

var boxRowSpecs = []boxRow{
	{"link", "one TCP connection", workload.MBPerSecond},
	{"write1", "one client writes", workload.MBPerSecond},
	{"read1", "one client reads, cold", workload.MBPerSecond},
	{"write3", "three clients write", workload.MBPerSecond},
	{"writefair", "the slowest writer against the fastest", unitTimes},
	{"read3", "three clients read, cold", workload.MBPerSecond},
	{"readfair", "the slowest reader against the fastest", unitTimes},
	{"photos", "cp -r of files of 3 MiB", workload.MBPerSecond},
	{"small", "cp -r of files of 200 KiB", workload.MBPerSecond},
	{"smallread", "tar of those files, cold", workload.MBPerSecond},
	{"write8", "eight writers on one mount", workload.MBPerSecond},
	{"write16", "16 writers on one mount", workload.MBPerSecond},
	{"dfscp", "dfs cp of a large file", workload.MBPerSecond},
	{"diskbytes", "disk bytes for each byte and copy", unitTimes},
	{"diskspace", "disk space for each byte", unitTimes},
	{"syncbeside", "synced 4 KiB writes beside another client's bulk write", workload.OpsPerSecond},
	{"syncworst", "the slowest of them", workload.Seconds},
	{"bulkbeside", "that bulk write", workload.MBPerSecond},
	{"lsbeside", "ls -l of four files that another client is uploading", workload.Seconds},
	{"lsuploads", "those uploads", workload.MBPerSecond},
	{"savebeside", "saving 20 KiB with fsync on a mount that uploads four files", workload.Seconds},
	{"saveuploads", "those uploads", workload.MBPerSecond},
	{"ends", "fetched for the first and last 256 KiB of ten files", unitMiB},
	{"slowdisk", "one client writes, with one disk at 1 MiB/s", workload.MBPerSecond},
	{"pausedisk", "longest pause of a bulk write when a disk dies", workload.Seconds},
	{"pausebox", "longest pause of a bulk write when a box dies", workload.Seconds},
	{"pauseleader", "longest pause of a bulk write when the leader's box dies", workload.Seconds},
	{"heal", "healing a dead box", workload.MBPerSecond},
	{"healread", "a reader during the healing", workload.MBPerSecond},
	{"readdown", "one client reads, with as many boxes down as the parity allows", workload.MBPerSecond},
	{"rebuild", "a box receives while its replaced disk is rebuilt", workload.MBPerSecond},
	{"convertread", "a reader during a conversion from two copies", workload.MBPerSecond},
	{"powercut", "from the start of the second box after a power cut to the first read", workload.Seconds},
	{"localwrite", "a local mount writes, against one disk", unitTimes},
	{"localread", "a local mount reads, cold, against one disk", unitTimes},
	{"poolsize", "the pool's size after moving in, against all disks but the largest", unitTimes},
	{"forecast", "the forecast before moving in, against what fits", unitTimes},
	{"steadyfiles", "a file was written through a dead disk, growth to three boxes and back", unitTimes},
	{"failedcalls", "such a write failed", unitTimes},
	{"unsafesteps", "a step left a segment that could not survive a dead disk", unitTimes},
	{"wrongfiles", "a file or a snapshot came back wrong from a dead SSD", unitTimes},
	{"lostage", "age of the oldest change lost with the SSD", workload.Seconds},
	{"importlost", "age of the oldest change lost with the SSD, at the end of an import of small files", workload.Seconds},
	{"importlag", "the greatest lag that the status showed during that import", workload.Seconds},
	{"standbysync", "synced 4 KiB writes, against the faster of mergerfs and btrfs", unitTimes},
	{"standbysync16", "the same with 16 writers", unitTimes},
	{"fastsync", "synced writes with fast commits, against no standby", unitTimes},
	{"standbycreate", "creating 200,000 small files, against no standby", unitTimes},
	{"standbywrite", "a large write, against no standby", unitTimes},
	{"adopt", "from a new SSD to a mount with 200,000 files, against cp -a of the standby", unitTimes},
	{"importadopt", "the same after a power cut at the end of their import", unitTimes},
	{"buildrate", "the first build of a standby of small files", workload.FilesPerSecond},
	{"adoptrate", "from a new SSD to a mount with those files", workload.FilesPerSecond},
	{"buildmemory", "the standby's peak memory in its first build", unitMiB},
	{"buildresident", "the same with mapped files", unitMiB},
	{"importmemory", "the standby's peak memory during the import", unitMiB},
	{"importresident", "the same with mapped files", unitMiB},
	{"memory", "a mount's peak memory", unitMiB},
	{"nodememory", "a storage node's peak memory", unitMiB},
}

func (f figures) String() string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(f)) {
		parts = append(parts, fmt.Sprintf("%s=%.4g", name, f[name]))
	}
	return strings.Join(parts, " ")
}

func (r *results) addBoxRound(layout string, shrink int64, round figures) {
	for _, spec := range boxRowSpecs {
		if value, ok := round[spec.name]; ok {
			rounds := append(r.figure(spec.name, layout).Rounds, value)
			f := figure{Rounds: rounds, Median: median(rounds), Shrink: shrink}
			if strings.HasSuffix(spec.name, "memory") || spec.name == "syncworst" {
				f.Median = slices.Max(rounds)
			}
			r.set(rowResult{Name: spec.name, Title: spec.title, Unit: string(spec.unit), LowerIsBetter: lowerIsBetter(spec.unit)}, layout, f)
		}
	}
}

// boxTable returns the rows that have a figure on any of the layouts.
func (r results) boxTable(layouts []string) string {
	var names []string
	for _, spec := range boxRowSpecs {
		names = append(names, spec.name)
	}
	return table(r.boxRows(names, layouts), layouts...)
}

// boxRows returns those of the named rows that have a figure on any of the layouts.
func (r results) boxRows(names, layouts []string) (rows []rowResult) {
	for _, spec := range boxRowSpecs {
		measured := func(layout string) bool { return len(r.figure(spec.name, layout).Rounds) > 0 }
		if slices.Contains(names, spec.name) && slices.ContainsFunc(layouts, measured) {
			row := r.Rows[r.index(spec.name)]
			row.Title = spec.title // the results keep the title that the row had when it was measured
			rows = append(rows, row)
		}
	}
	return rows
}

// boxParts are the page's tables about boxes. Each answers one question of a reader, so it has only the rows and
// layouts that bear on that question. The results file has all figures.
var boxParts = []struct {
	name          string
	format        func(rows []rowResult, layouts ...string) string
	layouts, rows []string
}{
	{"one box", figureList, []string{"parity1-1", "parity1-1-unequal", "parity1-1-hdd"},
		[]string{"localwrite", "localread", "poolsize", "standbysync", "standbysync16", "fastsync", "standbycreate", "standbywrite"}},
	{"dead SSD", figureList, []string{"parity1-1-ssd", "parity1-1-hdd"},
		[]string{"importlost", "adopt", "importadopt", "buildrate", "adoptrate", "buildmemory", "importmemory"}},
	{"three boxes", table, []string{"parity1-3", "pool-3", "store-3", "moosefs-3"},
		[]string{"link", "write1", "read1", "write3", "read3", "syncbeside", "syncworst"}},
	{"encryption", table, []string{"encrypted-3", "unencrypted-3"}, []string{"write1", "read1", "powercut"}},
}

// reportBoxes rewrites the page's parts about boxes, if dir has such results.
func reportBoxes(page, dir string) (string, error) {
	r, err := readResults(filepath.Join(dir, boxesResultsFile))
	if err != nil || len(r.Rows) == 0 {
		return page, err
	}
	for _, part := range boxParts {
		text := part.format(r.boxRows(part.rows, part.layouts), part.layouts...)
		if page, err = replacePart(page, part.name, text); err != nil {
			return "", err
		}
	}
	return page, nil
}

// layoutTitle returns a layout's name in a table, such as "parity 1, 3 boxes".
func layoutTitle(layout string) string {
	parts := layoutName.FindStringSubmatch(layout)
	if parts == nil {
		return layout
	}
	software := map[string]string{
		"pool": "3 copies", "store": "no pool", "moosefs": "MooseFS", "parity1": "parity 1", "parity2": "parity 2",
		"encrypted": "encrypted", "unencrypted": "unencrypted",
	}
	variant := strings.NewReplacer("-hdd", ", 150 IOPS", "-bbr", ", BBR", "-unequal", ", unequal disks",
		"-ssd", "")
	boxes := parts[2] + " boxes"
	if parts[2] == "1" {
		boxes = "1 box"
	}
	return fmt.Sprintf("%s, %s%s", software[parts[1]], boxes, variant.Replace(parts[3]+parts[4]))
}
