package main

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"dfs/cmd/dfs/cli/workload"
)

// The sets of rows that -run accepts.
const (
	setSpeed     = "speed"     // rows that run on any directory
	setSharing   = "sharing"   // rows that need two mounts
	setDatabases = "databases" // rows of programs that wait for each request
	setCPU       = "cpu"       // rows that report the processor time of another row
	setTools     = "tools"     // rows that only dfs has
	setScale     = "scale"     // rows of dfs with many files; they take minutes and run once
	setScenarios = "scenarios" // not rows; see scenario
	setWatch     = "watch"     // the scenarios whose names begin with it
	setAway      = "away"      // likewise
	setLink      = "link"      // likewise
	setSalvage   = "salvage"   // likewise
	setFar       = "far"       // see farRow
)

// The units that only the benchmark's own rows have.
const (
	unitMilliseconds workload.Unit = "ms"
	unitTimes        workload.Unit = "times"
	unitMiB          workload.Unit = "MiB"
)

// rowSpec is what the benchmark adds to a workload.
type rowSpec struct {
	name, set string
	target    target
	title     string // replaces the workload's title, to name the sizes
}

var fasterPeer = target{baselinePeers, 1}

var rowSpecs = []rowSpec{
	{"write", setSpeed, target{systemRaft, 0.85}, "write 1 GiB in order + fsync"},
	{"read", setSpeed, target{systemLoopback, 0.6}, "read 1 GiB in order"},
	{"randread", setSpeed, target{systemLoopback, 0.5}, ""},
	{"randrw", setSpeed, target{systemLoopback, 1}, "random 4 KiB I/O, 90% reads, in a 512 MiB file"},
	{"sync", setSpeed, target{systemRaft, 0.8}, ""},
	{"sync16", setSpeed, target{systemLocal, 0.4}, ""},
	{"sqlite", setSpeed, target{systemLoopback, 1}, ""},
	{"create", setSpeed, target{systemLoopback, 1.5}, "create 5,000 files of 4 KiB in 50 directories"},
	{"stat", setSpeed, target{systemLoopback, 1}, ""},
	{"list", setSpeed, target{systemLoopback, 1}, ""},
	{"listmixed", setSpeed, target{systemMooseFS, 1}, ""},
	{"readsmall", setSpeed, target{systemLoopback, 1}, ""},
	{"readwarm", setSpeed, target{systemLoopback, 3}, ""},
	{"rename", setSpeed, target{systemLoopback, 1}, ""},
	{"create8", setSpeed, target{systemLoopback, 1}, "create 5,000 files with 8 threads"},
	{"createsync", setSpeed, target{systemLoopback, 1}, "create files, each with fsync"},
	{"unpack", setSpeed, target{systemLoopback, 1.5}, "unpack the Go source tree"},
	{"grep", setSpeed, target{systemLoopback, 1}, ""},
	{"gitadd", setSpeed, target{systemLoopback, 1.25}, ""},
	{"gitstatus", setSpeed, target{systemLoopback, 2}, ""},
	{"rm", setSpeed, target{systemLoopback, 1.5}, ""},
	{"sqlitewal", setDatabases, fasterPeer, ""},
	{"pgbench1", setDatabases, fasterPeer, ""},
	{"pgbench8", setDatabases, fasterPeer, ""},
	{"rmgit", setDatabases, fasterPeer, ""},
	{"writecpu", setCPU, target{systemBeforePool, 1.43}, ""},
	{"readcpu", setCPU, target{systemBeforePool, 1.43}, ""},
	{"cp", setTools, target{Value: 1.5}, ""},
	{"follow", setSharing, target{Value: 10}, ""},
	{"uploadls", setSharing, target{Value: 0.3}, ""},
	{"listother", setSharing, target{systemMooseFS, 1}, ""},
	{"findmem", setScale, target{Value: 100}, ""},
	{"findscale", setScale, target{Value: 1.3}, ""},
	{"rmscale", setScale, target{Value: 1.2}, ""},
}

// specOf returns the zero rowSpec for a step that only prepares rows.
func specOf(name string) rowSpec {
	if i := slices.IndexFunc(rowSpecs, func(s rowSpec) bool { return s.name == name }); i >= 0 {
		return rowSpecs[i]
	}
	return rowSpec{}
}

func describeRow(row workload.Row) rowResult {
	spec := specOf(row.Name)
	title := cmp.Or(spec.title, row.Title)
	if row.Cold && spec.set == setSpeed {
		title += ", cold"
	}
	return rowResult{Name: row.Name, Title: title, Unit: string(row.Unit), LowerIsBetter: lowerIsBetter(row.Unit), Target: spec.target}
}

func rowRunsOn(row, system string) bool {
	system, _ = cutBefore(system)
	switch specOf(row).set {
	case setSharing:
		return system != systemLoopback && system != systemLocal && system != systemMergerFS
	case setDatabases:
		return system != systemLoopback // it admits no other user, such as postgres
	case setCPU:
		_, isOurs := dfsSystems[system]
		return isOurs
	case setTools:
		return system == systemDFS || system == systemTLS
	case setScale:
		return system == systemDFS
	}
	return true
}

func singleRound(plan workload.Group) bool { return specOf(plan[len(plan)-1].Name).set == setScale }

// groups returns all rows, bound to the file system m.
func (m *mounted) groups() []workload.Group {
	groups := workload.Groups(m.tree)
	groups[0] = m.withCPURow(groups[0], "write", "written")
	groups[0] = m.withCPURow(groups[0], "read", "read cold")
	groups[0] = m.withPooledFile(groups[0])
	return slices.Concat(groups, m.listingGroups(), m.databaseGroups(), []workload.Group{m.copyRows()},
		sharingGroups(m.withSecondMount), []workload.Group{m.scaleRows()})
}

// setMembers returns the names in a set, or nil if there is no such set.
func setMembers(set string) (names []string) {
	for _, spec := range rowSpecs {
		if spec.set == set {
			names = append(names, spec.name)
		}
	}
	if set == setFar {
		for _, row := range farRows {
			names = append(names, row.name)
		}
	}
	isPrefix := set == setWatch || set == setAway || set == setLink || set == setSalvage
	for _, s := range scenarios {
		if set == setScenarios || isPrefix && strings.HasPrefix(s.name, set) {
			names = append(names, s.name)
		}
	}
	return names
}

var allSets = []string{setSpeed, setSharing, setDatabases, setCPU, setTools, setScale, setScenarios, setWatch,
	setAway, setLink, setSalvage, setFar}

func describeSets() string {
	var lines []string
	for _, set := range allSets {
		lines = append(lines, set+": "+strings.Join(setMembers(set), " "))
	}
	return strings.Join(lines, "\n")
}

// selection returns the names of the measurements that -run selects.
func selection(list string) (map[string]bool, error) {
	meanings := map[string][]string{"untar": {"unpack"}, "bulk": {"write"}}
	for _, set := range allSets {
		meanings[set] = setMembers(set)
		for _, name := range meanings[set] {
			meanings[name] = []string{name}
		}
	}
	selected := map[string]bool{}
	for word := range strings.SplitSeq(cmp.Or(list, strings.Join(allSets, ",")), ",") {
		if meanings[word] == nil {
			return nil, fmt.Errorf("-run: there is no measurement %q; choose from\n%s", word, describeSets())
		}
		for _, name := range meanings[word] {
			selected[name] = true
		}
	}
	return selected, nil
}

func (c config) sizes() workload.Sizes {
	return workload.Sizes{
		LargeBytes: gibi / c.shrink &^ (2*mebi - 1),
		Files:      5000 / int(c.shrink),
		Duration:   time.Duration(c.seconds * float64(time.Second)),
	}
}

// sourceDir returns the tree of -tree, or else a directory of Go's installation.
func (c config) sourceDir(inGoRoot string) (string, error) {
	if c.tree != "" {
		return c.tree, nil
	}
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return "", fmt.Errorf("finding the Go source tree (or name a tree with -tree): %w", err)
	}
	return filepath.Join(strings.TrimSpace(string(root)), inGoRoot), nil
}

func (c config) packTree() (*workload.Tree, error) {
	dir, err := c.sourceDir("src")
	if err != nil {
		return nil, err
	}
	return packSample(os.DirFS(dir), int(c.shrink))
}

// lowerIsBetter reports whether the unit is a cost and not a rate.
func lowerIsBetter(u workload.Unit) bool {
	return u != workload.MBPerSecond && u != workload.OpsPerSecond && u != workload.FilesPerSecond
}

// sampleDirectories is how many consecutive directories a shrunken tree takes at a time. They share their parents.
const sampleDirectories = 8

// packSample packs the regular files of source. It divides the number of directories by about every.
func packSample(source fs.FS, every int) (*workload.Tree, error) {
	return workload.Pack(func(p *workload.Packer) error {
		taken := map[string]bool{}
		return fs.WalkDir(source, ".", func(name string, entry fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case entry.IsDir():
				taken[name] = len(taken)/sampleDirectories%every == 0
			case entry.Type().IsRegular() && taken[path.Dir(name)]:
				data, err := fs.ReadFile(source, name)
				if err != nil {
					return err
				}
				return p.AddFile(name, data)
			}
			return nil
		})
	})
}

// planRows returns the selected rows and the rows that they depend on, in order.
func planRows(g workload.Group, selected func(name string) bool) workload.Group {
	var plan workload.Group
	required := map[string]bool{}
	for _, row := range slices.Backward(g) {
		if required[row.Name] || row.Title != "" && selected(row.Name) {
			required[row.Needs], required[row.After] = true, true
			plan = append(plan, row)
		}
	}
	slices.Reverse(plan)
	return plan
}
