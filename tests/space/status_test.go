package space

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"dfs/admin"
	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/smalldisk"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// advisedSite is two boxes and a witness with a store of 32 MiB, and an operator who does what status says.
type advisedSite struct {
	*testcluster.Cluster
	t     *testing.T
	mount *harness.Mount
}

func newAdvisedSite(t *testing.T, tls bool, diskBytes int64) advisedSite {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Plain: !tls, NodeFlags: []string{"--capacity", "32M"}, NoPool: true})
	for _, n := range c.Nodes[:2] {
		n.AddDisk(c.NewDisk(diskBytes))
	}
	c.Run("pool", "enable", "--copies", "2")
	c.WaitReady()
	return advisedSite{c, t, c.Mount()}
}

func (s advisedSite) write(name string, size int) error {
	return os.WriteFile(s.mount.Path(name), bytes.Repeat([]byte{7}, size), 0o644)
}

// fill writes files of one size until one is refused.
func (s advisedSite) fill(prefix string, size int) {
	s.t.Helper()
	var err error
	for i := 0; err == nil && i*size < 256<<20; i++ {
		err = s.write(fmt.Sprint(prefix, i), size)
	}
	if !errors.Is(err, syscall.ENOSPC) {
		s.t.Fatalf("filling ended with %v", err)
	}
}

// await repeats a command until its exit code and its output are right.
func (s advisedSite) await(what string, right func(code int, out string) bool, args ...string) {
	s.t.Helper()
	var last string
	defer func() {
		if tier.Unsuccessful(s.t) {
			s.t.Log(last)
		}
	}()
	harness.Eventually(s.t, 2*time.Minute, what, func() bool {
		code, out := s.Exit(slices.Concat(args, []string{"-c", s.Addresses()})...)
		last = out
		return right(code, out)
	})
}

func (s advisedSite) awaitText(wantCode int, pattern string, args ...string) {
	s.t.Helper()
	matches := regexp.MustCompile(pattern).MatchString
	s.await(pattern, func(code int, out string) bool { return code == wantCode && matches(out) }, args...)
}

func (s advisedSite) awaitStatus(what string, right func(admin.Status) bool) {
	s.t.Helper()
	s.await(what, func(_ int, out string) bool {
		var status admin.Status
		return json.Unmarshal([]byte(out), &status) == nil && status.Space != nil && right(status)
	}, "status", "--json")
}

// obey pastes the advice on snapshots into a shell.
func (s advisedSite) obey() (command string) {
	s.t.Helper()
	var look string
	s.awaitStatus("advice", func(status admin.Status) bool {
		for _, w := range status.Shortages {
			if w.Kind == admin.ShortSnapshots && strings.HasSuffix(w.Next, w.Command) {
				command = w.Command
				look = regexp.MustCompile(`dfs snapshot diff [^;]*`).FindString(w.Next)
			}
		}
		return command != ""
	})
	if strings.Contains(command, "snapshot rm") {
		if out, err := s.Paste(look); err != nil || !regexp.MustCompile(`(?m)^[-+M]\s`).MatchString(out) {
			s.t.Fatalf("on the full cluster, %q lists no file: %v\n%s", look, err, out)
		}
	}
	if out, err := s.Paste(command); err != nil {
		s.t.Fatalf("%s: %v\n%s", command, err, out)
	}
	return command
}

// writeWhenShown waits until status and df agree on enough room, and uses that room.
func (s advisedSite) writeWhenShown(size int) {
	s.t.Helper()
	s.awaitStatus("room", func(status admin.Status) bool {
		available := int64(status.Space.AvailableBytes)
		return !status.Full && available > int64(size)+1<<20 && harness.DF(s.t, s.mount.Dir).Avail == available
	})
	must(s.t, s.write("afterwards", size))
}

func (s advisedSite) beginOutage() {
	s.Nodes[1].Kill()
	s.WaitPool("the outage", func(p report.Pool) bool { return !p.Settling && !p.Writable })
}

func TestSnapshotsFromAnOutageAreNamedBeforeTheNext(t *testing.T) {
	tier.Long(t)
	s := newAdvisedSite(t, false, 128<<20)
	s.Run("snapshot", "create", "innocent")
	s.beginOutage()
	must(t, s.write("film", 22<<20))
	for _, name := range []string{"host:1", "it's $HOME", "-f", "plain"} {
		s.Run("snapshot", "create", "--", name)
	}
	s.awaitText(0, `2\d.\d MiB to move; moving waits: too few nodes`, "pool", "status")
	s.Run("snapshot", "schedule", "--daily", "2")
	// In the last minutes of a day, the snapshot may not wait.
	mayWait := time.Since(time.Now().Truncate(24*time.Hour)) < 23*time.Hour+40*time.Minute
	if mayWait {
		s.awaitText(0, `snapshots: 5,.*\na scheduled snapshot waits for data to move`, "status")
	}

	s.Nodes[1].Start()
	s.WaitPooled(22 << 20)
	s.awaitText(0, `auto-daily`, "snapshot", "ls")
	s.awaitText(4, `warning: snapshots hold 22.*\nhealthy: .*1 more may fail, but then only 3.\d MiB`, "status", "--strict")
	s.beginOutage()
	s.awaitText(0, `healing waits: a node or a disk may still come back`, "pool", "status")
	s.fill("clip", 1<<20)
	s.awaitText(4, `Next: .*dfs snapshot rm.*\ndegraded and full: too few nodes`, "status", "--check")
	command := s.obey()
	if strings.Contains(command, "innocent") || mayWait && strings.Contains(command, "auto-daily") {
		t.Errorf("too many snapshots were named: %s", command)
	}
	s.writeWhenShown(16 << 20)

	s.Nodes[0].Disks[0].Unplug()
	s.WaitPool("the last copy to go", func(p report.Pool) bool { return p.Safety.UnreachableBytes > 0 })
	must(t, os.Remove(s.mount.Path("film")))
	s.awaitText(0, `to free; freeing waits: no disk with that data works`, "pool", "status")
}

func TestSnapshotsOfARandomWriterAreNamed(t *testing.T) {
	tier.Long(t)
	const imageBytes, writeBytes = 32 << 20, 64 << 10
	s := newAdvisedSite(t, true, 96<<20)
	must(t, s.write("image", imageBytes))
	s.WaitPooled(imageBytes)
	image, err := os.OpenFile(s.mount.Path("image"), os.O_WRONLY, 0)
	must(t, err)
	defer image.Close()
	random := rand.New(rand.NewPCG(1, 2))
	scatter := func(total int) (err error) {
		for done := 0; done < total && err == nil; done += writeBytes {
			_, err = image.WriteAt(bytes.Repeat([]byte{9}, writeBytes), random.Int64N(imageBytes/writeBytes)*writeBytes)
		}
		return errors.Join(err, image.Sync())
	}
	for i := range 12 {
		must(t, scatter(2<<20))
		s.Run("snapshot", "create", fmt.Sprint("hour-", i))
	}
	s.awaitText(0, `warning: snapshots hold .* of the store.*dfs snapshot rm hour-`, "status", "--check")
	for i := 12; i < 100 && err == nil; i++ {
		err = scatter(2 << 20)
		s.Run("snapshot", "create", fmt.Sprint("hour-", i))
	}
	if !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("the writer ended with %v", err)
	}
	s.awaitText(4, `healthy but full: the (store|pool) is full.*snapshots hold`, "status", "--check")
	s.obey()
	s.writeWhenShown(2 << 20)
	must(t, scatter(1<<20))
}

func TestSnapshotsInThePoolAreCountedAndNamed(t *testing.T) {
	tier.Long(t)
	s := newAdvisedSite(t, true, 64<<20)
	for _, name := range []string{"own", "shared"} {
		must(t, s.write(name, 20<<20))
	}
	s.WaitPooled(40 << 20)
	s.Run("snapshot", "create", "first")
	must(t, os.Remove(s.mount.Path("own")))
	s.awaitText(0, `first .* 20.0 MiB\n`, "snapshot", "ls")
	repository := filepath.Join(t.TempDir(), "repository")
	s.Run("backup", "init", repository)
	later := time.Now().Add(12 * time.Hour).Format("15:04")
	s.Run("backup", "job", "add", "--node", "a", "--at", later, "nightly", repository)
	s.Run("backup", "job", "run", "nightly")
	must(t, os.Remove(s.mount.Path("shared")))
	s.awaitText(0, `holding 40.\d MiB of the used space \(.*, 40.0 MiB in the pool\)`, "status")
	s.awaitText(0, `first .* 20.0 MiB\nbackup-.* (KiB|B)\n`, "snapshot", "ls")

	s.fill("clip", 2<<20)
	s.awaitText(4, `healthy but full: the pool is full.*snapshots hold 40.0 MiB of the pool`, "status", "--check")
	s.awaitText(0, `2\d.\d MiB to move; moving waits: the pool is full`, "pool", "status")
	if command := s.obey(); command != "dfs snapshot rm first && dfs backup job run nightly" {
		t.Errorf("the advice was: %s", command)
	}
	s.writeWhenShown(8 << 20)
}

func TestAStoreFullOfSmallFilesIsNamed(t *testing.T) {
	tier.Long(t)
	s := newAdvisedSite(t, false, 256<<20)
	s.fill("note", 48<<10)
	if err := s.write("film", 8<<20); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("a large file in a full store: %v", err)
	}
	s.awaitText(4, `(?s) 0 B available for large files.*but full: the store is full.*Next: remove files`, "status", "--check")
	for i := range 50 { // 8% of the store
		must(t, os.Remove(s.mount.Path(fmt.Sprint("note", i))))
	}
	s.writeWhenShown(4 << 20)
	s.awaitText(0, `(?s)the store is filling up: 9\d%.*1 more may fail, but then only 0 B`, "status", "--check")
}

func TestADiskThatAnotherProgramFillsIsNamed(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	var disk *harness.Disk
	c := testcluster.Start(t, testcluster.Options{Plain: true, Nodes: 1, NoPool: true, Prepare: func(c *harness.Cluster) {
		disk = c.NewLoopDisk(harness.Ext4, 200<<20)
		c.Nodes[0].StoreOn(disk)
	}})
	s := advisedSite{c, t, c.Mount()}
	s.writeWhenShown(1 << 20)
	s.mount.Sync()
	other := disk.Sub("other").Dir
	smalldisk.Fill(t, other)
	s.awaitText(4, `but full: the disk of node a is full \(other programs use .*Next: on node a`, "status", "--check")
	must(t, os.RemoveAll(other))
	s.writeWhenShown(2 << 20)
}
