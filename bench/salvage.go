package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

const (
	salvageSpeedMin           = 0.5
	salvageMemoryMax          = 512 << 20
	salvagePhotos, photoBytes = 500, 4 << 20
)

// benchSalvagePool reads photos from the disks of a killed cluster with parity, of which one box is missing.
func benchSalvagePool(c config) (_ []result, err error) {
	f := &farm{c: c, dir: filepath.Join(c.dir, "salvage"), host: "127.0.0.1"}
	defer func() { err = cmp.Or(err, f.stop()) }()
	if err := f.startWithParity(); err != nil {
		return nil, err
	}
	m, err := f.mount()
	if err != nil {
		return nil, err
	}
	s, files := source{f, m.dir}, salvagePhotos/int(c.shrink)
	awaitPooled := f.operatorArgs("pool", "status", "--wait-idle")
	if err := cmp.Or(s.fill(files, photoBytes), execute(c.dfs, awaitPooled...), f.kill()); err != nil {
		return nil, err
	}
	what := fmt.Sprintf("%d files of 4 MiB", files)
	disks := []string{"--disk", filepath.Join(f.dir, "disk0"), "--disk", filepath.Join(f.dir, "disk1")}
	withStore, err := f.salvageRows(what+", a box missing", files, append(disks, "--store", filepath.Join(f.dir, "n0"))...)
	if err != nil {
		return nil, err
	}
	without, err := f.salvageRows(what+", without a store", files, disks...)
	return append(withStore, without...), err
}

// benchSalvageStore reads small files from the store of a killed node, and then ten times as many from another.
func benchSalvageStore(c config) (r []result, _ error) {
	for _, files := range []int{manyFilesCount / 10 / int(c.shrink), manyFilesCount / int(c.shrink)} {
		err := withSource(c, "salvage", func(s source) error {
			if err := cmp.Or(s.fill(files, manyFilesBytes), s.kill()); err != nil {
				return err
			}
			rows, err := s.salvageRows(fmt.Sprintf("%d files of 16 KiB", files), files, "--store", filepath.Join(s.dir, "n0"))
			r = append(r, rows...)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return r, nil
}

// startWithParity starts plain nodes, each with a pool disk beside its store.
func (f *farm) startWithParity() error {
	if err := f.chooseAddresses(); err != nil {
		return err
	}
	var founders []string
	for i, addr := range f.addrs {
		founders = append(founders, fmt.Sprintf("n%d=%s", i, addr))
	}
	for i, addr := range f.addrs {
		id, disk := fmt.Sprint("n", i), filepath.Join(f.dir, fmt.Sprint("disk", i))
		if err := os.MkdirAll(disk, 0o700); err != nil {
			return err
		}
		err := f.startNode(id, "--insecure-listen", "--id", id, "--listen", addr, "--data", filepath.Join(f.dir, id),
			"--disk", disk, "--bootstrap", strings.Join(founders, ","))
		if err != nil {
			return err
		}
	}
	return await(func() error { return execute(f.c.dfs, f.operatorArgs("pool", "enable", "--parity", "1")...) })
}

// kill ends the nodes without a checkpoint.
func (f *farm) kill() error {
	if err := cmp.Or(f.unmount(f.mounts[0]), execute(f.c.dfs, f.operatorArgs("compare")...)); err != nil {
		return err
	}
	for _, n := range f.nodes {
		_ = n.Process.Kill() // it runs
		_ = n.Wait()         // it reports the signal
	}
	f.nodes = nil
	return nil
}

// salvageRows compares dfs salvage with cp -r of its result. Both begin with cold caches, and end with a sync.
func (f *farm) salvageRows(what string, files int, flags ...string) ([]result, error) {
	dest, duplicate := filepath.Join(f.dir, "dest"), filepath.Join(f.dir, "duplicate")
	cold := func(program string, args ...string) (transfer, error) {
		if err := dropKernelCaches(); err != nil {
			return transfer{}, err
		}
		return watchCommand(exec.Command(program, args...))
	}
	var d duel
	var peakBytes int64
	for range f.c.rounds {
		ours, err := cold(f.c.dfs, append([]string{"salvage", "--json", dest}, flags...)...)
		if err != nil {
			return nil, err
		}
		var report struct{ Whole int }
		if err := json.Unmarshal(ours.output, &report); err != nil || report.Whole != files {
			return nil, fmt.Errorf("dfs salvage has not copied %d files: %s", files, ours.output)
		}
		theirs, err := cold("sh", "-c", `cp -r --reflink=never "$0" "$1" && sync -f "$1"`, dest, duplicate)
		if err := cmp.Or(err, os.RemoveAll(dest), os.RemoveAll(duplicate)); err != nil {
			return nil, err
		}
		d.add(ours.took, theirs.took)
		peakBytes = max(peakBytes, ours.peakBytes)
	}
	return []result{d.row("dfs salvage of "+what, "cp -r and sync", salvageSpeedMin), {
		name: "its peak memory", value: fmt.Sprintf("%d MiB", peakBytes/mebi),
		bound: fmt.Sprintf("under %d MiB", salvageMemoryMax/mebi), met: peakBytes < salvageMemoryMax,
	}}, nil
}
