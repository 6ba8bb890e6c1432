package pool

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// TestParityStory follows one pool from two copies to parity, and to the rebuilding of a box.
func TestParityStory(t *testing.T) {
	tier.Long(t)
	const diskBytes = 48 * mib
	s := newSite(t, testcluster.Options{
		NodeFlags: smallStore, Copies: 2, DiskBytes: diskBytes, HealAfter: time.Hour,
	})
	s.writeFilms(3)
	s.Run("snapshot", "create", "before")
	snapshot := maps.Clone(s.want)
	s.remove("film 0")
	s.fillTo(90)
	repository := filepath.Join(s.Dir, "repository")
	s.Run("backup", "init", repository)
	s.Run("backup", repository)

	s.EraseAfter(0) // for checkDiskUse
	for _, n := range s.Nodes {
		s.restart(n)
	}
	s.mount.Unmount()
	s.mount.Start()

	stop := s.keepInUse()
	s.Says(t, "converting", "pool", "set", "--parity", "1")
	s.WaitPool("the conversion", layout{data: 2, spare: 1}.holdsAll)
	stop()
	s.checkDiskUse(1.6)
	s.Says(t, "parity  1.*parity saves.*2 data \\+ 1 parity.*survives the loss of 1 more", "pool", "status")

	s.addBoxes(1, diskBytes)
	s.waitLayout(layout{data: 3, spare: 1})
	s.checkDiskUse(1.45)

	dead := s.WaitLeader()
	s.kill(dead)
	s.verify("without a box")
	s.Refuses(t, "degraded", "status", "--check")
	s.replaceBox(dead, s.NewDisk(diskBytes))
	s.waitLayout(layout{data: 3, spare: 1})
	s.Says(t, "with parity 1 on 4 disks.*healthy", "status", "--wait-healthy")
	s.Check()

	s.kill(s.Storage[0]) // so the rebuilt shards are needed
	s.verify("at the end")
	harness.SameTree(t, "the snapshot", snapshot, harness.Hashes(t, s.Mount().Path(".dfs", "snapshots", "before")))
	s.checkBackupSendsNoData(repository)
	harness.SameTree(t, "the backup", s.want, s.BackupHashes(t, repository))
}

// fillTo writes files until so many percent of the pool are used.
func (s *site) fillTo(percent uint64) {
	s.t.Helper()
	p := s.PoolStatus()
	goal := (p.UsedBytes + p.AvailableBytes) * percent / 100
	for used := p.UsedBytes; used < goal; used += mib {
		s.write(fmt.Sprint("clip ", used), mib)
	}
	s.WaitPooled(int(goal - p.UsedBytes))
	if p := s.PoolStatus(); p.UsedBytes < goal {
		s.t.Fatalf("the pool is not %d%% full: %+v", percent, p)
	}
}

// keepInUse reads the files in turn through a new mount, and rewrites a further one, until stop is called.
func (s *site) keepInUse() (stop func()) {
	reader, names := s.Mount(), slices.Sorted(maps.Keys(s.want))
	round := func(number int) error {
		name := names[number%len(names)]
		if got, err := harness.HashFile(reader.Path(name)); err != nil || got != s.want[name] {
			return fmt.Errorf("round %d: %s has other contents: %v", number, name, err)
		}
		written := bytes.Repeat([]byte{byte(1 + number%255)}, mib/2)
		if err := os.WriteFile(s.mount.Path("busy"), written, 0o600); err != nil {
			return err
		}
		if got, err := os.ReadFile(reader.Path("busy")); err != nil || !bytes.Equal(got, written) {
			return fmt.Errorf("round %d: the new file has other contents: %v", number, err)
		}
		return nil
	}
	stopRounds := s.repeat(300*time.Millisecond, round)
	return func() {
		stopRounds()
		reader.Unmount()
		must(s.t, os.Remove(s.mount.Path("busy")))
		s.WaitIdle()
	}
}

// checkDiskUse compares what the disks' file systems count with the pool's data.
func (s *site) checkDiskUse(ratioMax float64) {
	s.t.Helper()
	var diskBytes int64
	for _, n := range s.allNodes() {
		diskBytes += harness.DF(s.t, n.Disks[0].Dir).Used
	}
	if ratio := float64(diskBytes) / float64(s.PoolStatus().UsedBytes); ratio > ratioMax {
		s.t.Errorf("each byte takes %.2f on the disks, want at most %.2f:\n%s", ratio, ratioMax, s.Run("pool", "status"))
	}
}

// replaceBox puts a new machine with an empty disk in the place of a dead member.
func (s *site) replaceBox(dead *harness.Node, fresh *harness.Disk) {
	s.t.Helper()
	lost := s.id(dead.Disks[0])
	dead.Disks[0].Lose()
	s.reinstall(dead)
	dead.Disks = []*harness.Disk{fresh}
	dead.Join(append(dead.DiskFlags(), "--replace")...)
	must(s.t, os.Truncate(dead.Log, 0))
	dead.Start()
	s.waitLog(dead, "node is up")
	s.Says(s.t, "votes.*gone for good.*dfs disk forget", "join", "--replace", "--config", dead.Config)
	s.WaitDiskState(fresh, report.OK)
	s.Says(s.t, "forgotten", "disk", "forget", lost)
}

func (s *site) checkBackupSendsNoData(target string) {
	s.t.Helper()
	const metadataBytesMax = 64 << 10
	var result struct {
		Full    bool
		Read    uint64 `json:"bytes_read"`
		Written uint64 `json:"bytes_written"`
	}
	out := s.Run("backup", "--json", target)
	must(s.t, json.Unmarshal([]byte(out), &result))
	if s.t.Log(out); result.Full || max(result.Read, result.Written) > metadataBytesMax {
		s.t.Errorf("the backup has sent file data: %+v", result)
	}
}
