package encryption

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

const (
	mountPoint = "/mnt/dfs"
	// replacedFiles is how many files the writer replaces in turn. Version n goes to file n % replacedFiles.
	replacedFiles = 4
	// standbyProcess is the pid of the node's only child.
	standbyProcess = "$(cat /proc/$(cat /run/dfs.pid)/task/*/children)"
	// briefPause never makes a standby late. That takes 20 s from its last reply, and an idle one is asked every 3 s.
	briefPause = 15 * time.Second
)

// TestABoxSurvivesItsSSD follows docs/guides/recovery.md, with disks that erase deleted data at once.
func TestABoxSurvivesItsSSD(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := &site{t: t, network: harness.NewNetwork(t, 1), sizes: sizes{store: "1G", poolDisk: "1G"}, files: t.TempDir()}
	s.a = s.newBox("a")
	s.nodes = []*box{s.a}
	const disks = withDisk + " --disk /mnt/disk2 --disk /mnt/disk3"
	note := bytes.Repeat([]byte("a note in the store. "), 1000)

	s.step("one box gets a standby", func() {
		s.a.plugNew("/mnt/disk2", "1G")
		s.a.plugNew("/mnt/disk3", "1G")
		s.a.run("dfs init --encrypt --no-start"+withStore, "")
		s.a.run("sed -i '/^server:/a\\  erase-after: 1ms' /etc/dfs/dfs.yaml && systemctl restart", "")
		s.a.run("for d in "+poolDisk+" /mnt/disk2 /mnt/disk3; do dfs disk add $d || exit; done", "") // --disk would enable the pool
		s.a.Await(t, "dfs disk ls", `(?s)( ok .*){3}`)
		s.a.run(typed(passphrase)+"dfs encryption set --passphrase", "")
		// The standby's first checkpoint must have the note. Otherwise each start's redo would overwrite the rot.
		s.write("note", note)
		s.a.run("dfs pool enable --parity 1 --across disks", "")
		s.write("film", randomBytes(3<<20))
		s.awaitStandby()
	})
	var synced, written uint64
	var pause time.Duration
	s.step("the SSD dies under a writer", func() { synced, written, pause = s.killSSDUnderWriter() })
	s.step("the disks alone give a prefix", func() {
		adopt := "dfs node adopt" + withStore + disks
		if pause > briefPause {
			t.Logf("the standby was paused for %v, so it may count as stopped", pause)
			adopt += " --accept-old-store && dfs fsck"
		}
		s.a.run(typed(passphrase)+adopt, "(?s)standby.*node a runs")
		s.a.run("mkdir -p "+mountPoint+" && dfs mount "+mountPoint, "")
		s.checkVersions(mountPoint, synced, written)
		s.checkVersions(mountPoint+"/.dfs/snapshots/before", replacedFiles, synced)
		s.checkFiles(s.a)
		s.a.run("dfs umount "+mountPoint, "")
		s.awaitStandby()
		s.checkHealthy()
	})
	s.step("the standby mends a rotten block", func() {
		s.a.run("systemctl stop", "")
		s.rotStore(note[:4096])
		s.a.run("systemctl restart", "")
		s.awaitStandby()
		s.checkFiles(s.a)
		s.a.run("grep 'repaired a damaged block' /var/log/node.log", "from=.the standby")
	})
	s.step("three boxes keep none", func() {
		s.b, s.c = s.newBox("b"), s.newBox("c")
		s.b.run("dfs join"+withStore+" "+s.a.token("node"), "votes")
		s.c.run("dfs join"+withStore+" "+s.a.token("node"), "votes")
		s.a.Await(t, "ls /mnt/disk*/encrypted /mnt/disk*/wraps | grep -c 'standby\\|passphrase'", "^0")
		s.write("later", randomBytes(1<<20))
	})
	s.step("one box has a standby again", func() {
		s.a.run("dfs node remove --force c && dfs node remove --force b", "")
		s.awaitStandby()
		s.a.run("ls -d /mnt/disk*/encrypted/standby-* | wc -l", "^1")
		s.checkFiles(s.a)
		s.a.run("dfs fsck", "")
	})
}

func (s *site) awaitStandby() {
	s.t.Helper()
	s.a.Await(s.t, "dfs pool status --json | tr -d ' \\n'", `"standby":\{"state":"following"[^}]*"lag_seconds":0`)
}

// versionOf returns the contents of a replaced file. It is large enough for the pool.
func versionOf(n uint64) []byte {
	content := make([]byte, 512<<10)
	_, _ = rand.NewChaCha8([32]byte{byte(n), byte(n >> 8)}).Read(content) // never fails
	binary.LittleEndian.PutUint64(content, n)
	return content
}

func replace(dir string, n uint64) error {
	draft := filepath.Join(dir, "draft")
	if err := os.WriteFile(draft, versionOf(n), 0o600); err != nil {
		return err
	}
	if err := harness.SyncPath(draft); err != nil {
		return err
	}
	return os.Rename(draft, fmt.Sprintf("%s/replaced%d", dir, n%replacedFiles))
}

// killSSDUnderWriter returns a version that the standby has, and the last one that was begun. The standby is paused for
// the last seconds, in which the pool frees the data of the versions that it has.
func (s *site) killSSDUnderWriter() (synced, written uint64, pause time.Duration) {
	t := s.t
	s.a.run("mkdir -p "+mountPoint+" && dfs mount "+mountPoint, "")
	var next uint64
	replaceSome := func(count int) {
		for range count {
			next++
			must(t, replace(s.a.Path(mountPoint), next))
		}
		s.a.run("sync "+mountPoint, "")
		s.awaitIdle() // the table has freed what was replaced
	}
	replaceSome(replacedFiles)
	s.a.run("dfs snapshot create before", "")
	replaceSome(2 * replacedFiles)
	s.a.run("dfs pool set --fast-commits", "") // or the writer would wait for the paused standby
	s.awaitStandby()
	s.a.run("dfs pool status --wait-idle && kill -STOP "+standbyProcess, "")
	paused := time.Now()
	synced = next
	replaceSome(2 * replacedFiles)

	var begun atomic.Uint64
	begun.Store(next)
	ended := make(chan struct{})
	mounted := s.a.Path(mountPoint)
	go func() {
		defer close(ended)
		for err := error(nil); err == nil && begun.Load() < next+1000; {
			err = replace(mounted, begun.Add(1))
		}
	}()
	harness.Eventually(t, patience, "the writer", func() bool { return begun.Load() > next+2*replacedFiles })
	s.a.Break(t, store)
	delete(s.a.Disks, store)
	s.a.reinstall()
	pause = time.Since(paused)
	<-ended
	s.a.plugNew(store, s.sizes.store)
	return synced, begun.Load(), pause
}

// checkVersions wants the files as they were after one version between least and most.
func (s *site) checkVersions(dir string, least, most uint64) {
	s.t.Helper()
	var versions []uint64
	for i := range replacedFiles {
		content := readFile(s.t, s.a.Path(fmt.Sprintf("%s/replaced%d", dir, i)))
		n := binary.LittleEndian.Uint64(content)
		if !bytes.Equal(content, versionOf(n)) {
			s.t.Fatalf("file %d in %s is no version that was written", i, dir)
		}
		versions = append(versions, n)
	}
	last := slices.Max(versions)
	if isPrefix := last-slices.Min(versions) == replacedFiles-1; !isPrefix || last < least || last > most {
		s.t.Fatalf("%s has the versions %v; want consecutive ones that end between %d and %d", dir, versions, least, most)
	}
}

// rotStore damages a block in the files of a's stopped store.
func (s *site) rotStore(block []byte) {
	s.t.Helper()
	paths, _ := filepath.Glob(s.a.Path(store + "/encrypted/blocks/*.data"))
	for _, path := range paths {
		f, err := os.OpenFile(path, os.O_RDWR, 0)
		must(s.t, err)
		head := make([]byte, 16<<20)
		n, _ := f.ReadAt(head, 0) // the file may be shorter
		at := bytes.Index(head[:n], block)
		if at >= 0 {
			_, err = f.WriteAt([]byte("rotten"), int64(at))
		}
		must(s.t, err)
		must(s.t, f.Close())
		if at >= 0 {
			return
		}
	}
	s.t.Fatal("the store does not have the block")
}
