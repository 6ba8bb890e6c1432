package pool

import (
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"dfs/admin"
	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// fillWith saves files until one fails with ENOSPC, and returns their bytes. That must happen within bytesMax.
func (b standbyBox) fillWith(prefix string, fileBytes, bytesMax int) (saved int) {
	b.t.Helper()
	content := make([]byte, fileBytes)
	for ; saved < bytesMax; saved += fileBytes {
		name := fmt.Sprint(prefix, saved/fileBytes)
		_, _ = rand.Read(content) // it never fails
		err := saveDurably(b.mount.Path(name), content)
		if errors.Is(err, syscall.ENOSPC) {
			must(b.t, os.RemoveAll(b.mount.Path(name)))
			b.mount.Sync()
			return saved
		}
		must(b.t, err)
		b.want[name] = fmt.Sprintf("%x", sha256.Sum256(content))
	}
	b.t.Fatalf("no ENOSPC after %d MiB of %s files; the standby: %+v", saved/mib, prefix, b.PoolStatus().Standby)
	return saved
}

// approachFull saves films in ever smaller batches, and returns their bytes. The store's limit follows the pool's free
// space a second or two late, and a writer fills a tenth of these small disks in that time.
func (b standbyBox) approachFull() (saved int) {
	const filmBytes = 4 * mib
	for {
		b.WaitIdle()
		films := int(b.PoolStatus().AvailableBytes) / 2 / filmBytes
		if films < 4 { // they might stay in the store, for which the standby then takes the rest
			return saved
		}
		for range films {
			b.write(fmt.Sprint("movie", saved/filmBytes), filmBytes)
			saved += filmBytes
		}
	}
}

func saveDurably(path string, content []byte) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	return errors.Join(err, f.Sync(), f.Close())
}

// crowd lets another program take all but so many bytes of a disk.
func (b standbyBox) crowd(disk int, leftBytes int64) (free func()) {
	dir := b.a.Disks[disk].Dir
	var volume syscall.Statfs_t
	must(b.t, syscall.Statfs(dir, &volume))
	filler := filepath.Join(dir, "filler")
	testcluster.RunProgram(b.t, "fallocate", "-l", fmt.Sprint(int64(volume.Bavail)*volume.Frsize-leftBytes), filler)
	return func() { must(b.t, os.Remove(filler)) }
}

// losesSSDAndPower ends a test: the standby must have every file, without any time to catch up.
func (b standbyBox) losesSSDAndPower() {
	b.t.Helper()
	if s := b.PoolStatus().Standby; s.State != report.StandbyFollowing {
		b.t.Fatalf("the standby does not work: %+v", s)
	}
	must(b.t, syscall.Kill(b.children()[0], syscall.SIGKILL))
	b.a.Kill()
	b.mount.Kill()
	must(b.t, os.RemoveAll(b.a.Data))
	args := []string{"node", "adopt", "--config", b.a.Config}
	for _, d := range b.a.Disks {
		args = append(args, "--disk", d.Dir)
	}
	testcluster.RunProgram(b.t, harness.Binary(b.t), args...)
	b.a.Start()
	b.WaitReady()
	b.verify("after the adopt")
	b.Run("fsck")
}

func TestAFullBoxLosesNothingWithItsSSD(t *testing.T) {
	tier.Long(t)
	b := newStandbyBox(t, 700, 500)
	b.WaitPool("the standby to limit the store", func(p report.Pool) bool { return p.StandbyLimitsStore })
	var promised int
	harness.Eventually(t, patience, "df to show no more than the standby's disk has", func() bool {
		promised = int(harness.DF(t, b.mount.Dir).Avail)
		return promised < 500*mib
	})
	films := b.approachFull() + b.fillWith("last", 4*mib, 700*mib)
	if films < promised/10*9 || films > promised/10*11 {
		t.Errorf("df has promised %d MiB, and %d MiB have fitted", promised/mib, films/mib)
	}
	harness.Eventually(t, patience, "room for small files, once the standby has reported the last films", func() bool {
		var volume syscall.Statfs_t
		must(t, syscall.Statfs(b.mount.Dir, &volume))
		return int64(volume.Bfree)*volume.Frsize >= 6*mib
	})
	notes := b.fillWith("note", 60_000, 300*mib)
	t.Logf("df has promised %d MiB; %d MiB of films and %d MiB of notes have fitted", promised/mib, films/mib, notes/mib)
	if notes < 4*mib {
		t.Errorf("a full pool leaves only %d bytes to small files", notes)
	}
	advice := b.advice(admin.ShortStore)
	expect.Match(t, "standby's disk", advice.Cause)
	expect.Match(t, "^remove files, or add a disk", advice.Next)

	for n := range 10 {
		b.remove(fmt.Sprint("movie", n))
	}
	harness.Eventually(t, patience, "room after a removal", func() bool { return harness.DF(t, b.mount.Dir).Avail > 8*mib })
	b.fillWith("later", 4*mib, 100*mib)
	b.losesSSDAndPower()
}

func TestAWriterThatOutrunsTheLimitDoesNotStopTheStandby(t *testing.T) {
	tier.Long(t)
	b := newStandbyBox(t, 700, 500)
	b.fillWith("movie", 4*mib, 700*mib)
	b.fillWith("note", 60_000, 300*mib)
	b.losesSSDAndPower()
}

// Without fsync, the standby's log is full when the store reaches its limit.
func TestAnImportOfSmallFilesDoesNotStopTheStandby(t *testing.T) {
	tier.Long(t)
	b := newStandbyBox(t, 700, 200)
	b.WaitPool("the standby to limit the store", func(p report.Pool) bool { return p.StandbyLimitsStore })
	content := make([]byte, 60_000)
	for n := 0; ; n++ {
		name := fmt.Sprint("note", n)
		_, _ = rand.Read(content) // it never fails
		err := os.WriteFile(b.mount.Path(name), content, 0o644)
		if errors.Is(err, syscall.ENOSPC) {
			must(t, os.RemoveAll(b.mount.Path(name)))
			break
		}
		if err != nil || n*len(content) > 700*mib {
			t.Fatalf("file %d: %v, want ENOSPC", n, err)
		}
		b.want[name] = fmt.Sprintf("%x", sha256.Sum256(content))
	}
	b.mount.Sync()
	t.Logf("%d files have fitted", len(b.want))
	harness.Eventually(t, patience, "the standby to apply the import", func() bool {
		return harness.DF(t, b.a.Disks[0].Dir).Used > int64(len(b.want)*len(content))
	})
	b.remove("note0")
	b.mount.Sync()
	b.losesSSDAndPower()
}

func TestAStandbyLeavesADiskThatHasBecomeTooSmall(t *testing.T) {
	tier.Long(t)
	b := newStandbyBox(t, 700, 500, 500) // the others have its room once, but not twice
	b.crowd(0, 280*mib)
	for n := range 1000 {
		b.write(fmt.Sprint("note", n), 40_000)
	}
	b.mount.Sync()
	b.await("a move", func(s report.Standby) bool {
		if s.State == report.StandbyStopped {
			t.Fatalf("it has stopped: %+v", s)
		}
		return s.State == report.StandbyFollowing && s.Path != b.a.Disks[0].Dir
	})
	b.awaitNoneOn(0)
	b.survivesItsSSD()
}

// The stopped standby keeps the disks from erasing the removed files.
func TestARemovalMakesRoomForANewStandby(t *testing.T) {
	tier.Long(t)
	b := newStandbyBox(t, 800, 700, 700)
	b.writePooled("large", 200*mib)
	b.reboot(func() { b.a.Disks[0].Unplug() })
	b.awaitStopped("free, and needs")
	harness.Eventually(t, patience, "a stopped standby to limit nothing", func() bool {
		return harness.DF(t, b.mount.Dir).Avail > 800*mib
	})

	b.remove("large")
	b.await("a new standby", func(s report.Standby) bool { return s.State == report.StandbyFollowing })
	b.survivesItsSSD("--accept-old-store") // the missing disk might have a newer standby
}

// overwriteUntilStopped fills the log of a standby whose disk is full. It returns once the standby limits the store no more.
func (b standbyBox) overwriteUntilStopped(name string) {
	b.t.Helper()
	f := expect.Value(os.OpenFile(b.mount.Path(name), os.O_WRONLY, 0))
	defer f.Close()
	content := make([]byte, expect.Value(f.Stat()).Size())
	harness.Eventually(b.t, patience, "the standby to stop", func() bool {
		for range 100 {
			_, _ = rand.Read(content) // it never fails
			_, err := f.WriteAt(content, 0)
			must(b.t, errors.Join(err, f.Sync()))
		}
		return b.PoolStatus().Standby.State == report.StandbyStopped
	})
	b.want[name] = fmt.Sprintf("%x", sha256.Sum256(content))
	harness.Eventually(b.t, patience, "a stopped standby to limit nothing", func() bool {
		return harness.DF(b.t, b.mount.Dir).Avail > 800*mib
	})
}

// Small files take no slot of the pool, so only the standby shows that this store is old.
func TestAnAbsentStandbyIsJudgedAfterTheLogIsCut(t *testing.T) {
	tier.Long(t)
	for name, isRolledBack := range map[string]bool{"after a rollback": true, "without one": false} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, testcluster.Options{Nodes: 1, NoPool: true, NodeFlags: []string{"--checkpoint", "1M", "--keep-log", "1M"}})
			b := standbyBox{s, s.Nodes[0]}
			for _, size := range []int64{800, 700, 200} {
				b.a.AddDisk(s.NewExt4Disk(size * mib))
			}
			s.lineSays("pool enable --copies 2 --across disks --heal-after 10s", "the pool is enabled")
			b.awaitOn(0)
			var old image
			b.reboot(func() { old = b.takeImage(b.a.Data) })
			b.awaitOn(0)
			for n := range 100 {
				b.writeSmall(fmt.Sprint("newer", n))
			}
			end := b.StatusOf(b.a).Details.CommitIndex
			var plug func()
			b.reboot(func() {
				plug = b.a.Disks[0].Unplug()
				if isRolledBack {
					b.putBack(old)
				}
			})
			b.awaitOn(1)
			b.reboot(func() { must(t, os.Remove(filepath.Join(b.a.Data, "raft", "hold"))) }) // it keeps the log for minutes after a copy
			for n := 0; b.StatusOf(b.a).Details.FirstLogIndex < end+100; n++ {
				if n == 20 {
					t.Fatal("the log is not cut")
				}
				for i := range 50 {
					b.write(fmt.Sprint("note", n, "-", i), 30_000)
				}
			}

			plug()
			if !isRolledBack {
				b.WaitDiskState(b.a.Disks[0], report.OK)
				b.awaitNoneOn(0)
				b.Run("status", "--wait-healthy")
				return
			}
			b.advice(admin.FaultOldStore)
			if len(b.standbysOn(0)) != 1 {
				t.Error("the newer standby is gone")
			}
		})
	}
}
