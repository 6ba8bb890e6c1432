package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"time"
)

const (
	agedFilesFew, agedFilesMany = 50_000, 500_000
	agedRemoved                 = 5000
	agedJobWait, agedPoll       = 10 * time.Minute, 500 * time.Millisecond
	bystanderWaitMax            = time.Second

	// The most that a job's processor time may grow with ten times the files.
	growthOfOneChange, growthOfAllFiles = 2, 12
)

// agedJob is a habit of an owner, or some upkeep.
type agedJob struct {
	name, title string
	growthMax   float64
	prepare     func() error // is not measured, and may be nil
	run         func() error
}

// benchAged runs the same jobs on two clusters with many snapshots, of which one has ten times the files.
func benchAged(c config) (rows []result, _ error) {
	few, many := agedFilesFew/int(c.shrink), agedFilesMany/int(c.shrink)
	jobs, small, err := runAged(c, few)
	if err != nil {
		return nil, err
	}
	_, large, err := runAged(c, many)
	if err != nil {
		return nil, err
	}
	for i, job := range jobs {
		growth := large[i].cpu.Seconds() / small[i].cpu.Seconds()
		longestWait := max(large[i].longestWait, small[i].longestWait)
		rows = append(rows, result{
			name:    fmt.Sprintf("%s, with %d files", job.title, many),
			value:   fmt.Sprintf("%v = %.1f times the CPU", large[i], growth),
			against: fmt.Sprintf("%d files: %v", few, small[i]),
			bound:   fmt.Sprintf("%g times, and a wait of %v", job.growthMax, bystanderWaitMax),
			met:     growth <= job.growthMax && longestWait <= bystanderWaitMax,
		})
	}
	return rows, nil
}

func runAged(c config, files int) (jobs []agedJob, costs []jobCost, err error) {
	a := &agedCluster{c: c, tls: true, pool: true, poolFlags: []string{"--parity", "1"},
		files: files, random: rand.New(rand.NewPCG(1, 1))}
	defer func() { err = cmp.Or(err, a.stop()) }()
	for _, step := range []func() error{a.start, a.fill} {
		if err := step(); err != nil {
			return nil, nil, err
		}
	}
	jobs = a.jobs()
	for _, job := range jobs {
		if job.prepare != nil {
			if err := job.prepare(); err != nil {
				return nil, nil, fmt.Errorf("preparing %s: %w", job.name, err)
			}
		}
		cost, err := a.measure(job.name, job.run)
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", job.name, err)
		}
		fmt.Fprintf(os.Stderr, "  %d files, %s: %v\n", files, job.name, cost)
		costs = append(costs, cost)
	}
	return jobs, costs, nil
}

// jobs must run in this order. The second one ages the cluster.
func (a *agedCluster) jobs() []agedJob {
	command := func(args ...string) func() error { return func() error { return a.run(args...) } }
	target := filepath.Join(a.farm.dir, "backups")
	return []agedJob{
		{name: "youngdu", title: "dfs du of one file, before the snapshots", growthMax: growthOfOneChange,
			prepare: a.awaitIdle, run: command("du", "/small")},
		{name: "du", title: "dfs du of one file", growthMax: growthOfOneChange,
			prepare: a.age, run: command("du", "/small")},
		{name: "saves", title: "20 s with only the bystander", growthMax: growthOfOneChange,
			run: func() error { time.Sleep(20 * time.Second); return nil }},
		{name: "snapshot", title: "a snapshot", growthMax: growthOfOneChange, run: command("snapshot", "create", "now")},
		{name: "search", title: "a search by name", growthMax: growthOfAllFiles, prepare: a.share.startShare, run: a.search},
		{name: "backup", title: "the first backup", growthMax: growthOfAllFiles,
			prepare: func() error { _, err := a.tree.initRepository(target); return err }, run: command("backup", target)},
		{name: "change", title: "a backup of one change", growthMax: growthOfOneChange,
			prepare: func() error { return a.edit(1) }, run: command("backup", target)},
		{name: "fsck", title: "dfs fsck", growthMax: growthOfAllFiles, run: command("fsck")},
		{name: "scrub", title: "dfs scrub", growthMax: growthOfAllFiles, run: command("scrub")},
		a.returnJob("start", "a follower's start", func() error { return nil }),
		a.returnJob("catchup", "a follower's return from beyond the log", a.missNight),
		{name: "compare", title: "dfs compare", growthMax: growthOfAllFiles, run: command("compare")},
		{name: "election", title: "an election after another mount's find", growthMax: growthOfOneChange,
			prepare: func() error { return execute("find", a.path(1, agedTree), "-size", "+1G") }, run: a.elect},
		{name: "remove", title: "then removing some of those files", growthMax: growthOfOneChange, run: a.removeSome},
		{name: "quota", title: "dfs quota set on all files", growthMax: growthOfAllFiles, run: a.setQuota},
	}
}

// search looks for the last file.
func (a *agedCluster) search() error {
	var reply bytes.Buffer
	name := fmt.Sprint(a.files - 1)
	err := a.share.davOf(0).send(http.MethodGet, "?search="+name+"&stream", nil, 0, &reply)
	if err == nil && !bytes.Contains(reply.Bytes(), []byte(name+`"`)) {
		return fmt.Errorf("the file is not among the results: %.200s", &reply)
	}
	return err
}

// returnJob measures the start of a follower that has missed the changes of meanwhile.
func (a *agedCluster) returnJob(name, title string, meanwhile func() error) agedJob {
	var follower int
	var applied uint64
	prepare := func() (err error) {
		if follower, err = a.stopFollower(); err != nil {
			return err
		}
		if err := meanwhile(); err != nil {
			return err
		}
		nodes, err := a.nodes()
		for _, n := range nodes {
			applied = max(applied, n.Applied)
		}
		return err
	}
	run := func() error { return a.restart(follower, applied) }
	return agedJob{name: name, title: title, growthMax: growthOfOneChange, prepare: prepare, run: run}
}

// missNight makes 1,000 edits and a snapshot. It then overwrites one file until the others have dropped that log.
func (a *agedCluster) missNight() error {
	const edits, scratchBytes, logBytes = 1000, 32 * mebi, 768 * mebi
	scratch := a.path(0, "scratch")
	err := cmp.Or(a.edit(edits), a.run("snapshot", "create", "missed"), os.WriteFile(scratch, nil, 0o644),
		a.run("pool", "keep", "/scratch"))
	for i := 0; i < logBytes/scratchBytes && err == nil; i++ {
		_, err = writeInPlace(scratch, scratchBytes)
	}
	return cmp.Or(err, removeSynced(a.path(0, ""), "scratch"))
}

// elect ends when the new leader has granted a lock, for which all mounts must have reclaimed theirs.
func (a *agedCluster) elect() error {
	if err := a.run("node", "stepdown"); err != nil {
		return err
	}
	_, err := os.ReadDir(a.path(0, "bystander"))
	return err
}

// setQuota ends when the leader has counted the files.
func (a *agedCluster) setQuota() error {
	if err := a.run("quota", "set", agedTree, "--size", "1T"); err != nil {
		return err
	}
	return awaitWithin(agedJobWait, 4*agedPoll, func() error {
		list, err := a.farm.command(nodeID(0), "quota", "ls")
		if bytes.Contains(list, []byte("counting")) {
			return errors.New("the count has not ended")
		}
		return err
	})
}

func (a *agedCluster) removeSome() error {
	for dir := range max(1, agedRemoved/int(a.c.shrink)/filesPerDir) {
		if err := os.RemoveAll(filepath.Join(a.tree.root, "0", fmt.Sprint(dir))); err != nil {
			return err
		}
	}
	return execute("sync", a.tree.root)
}
