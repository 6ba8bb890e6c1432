package pool

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"dfs/admin"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// adoptLine returns the whole command in a text, which must name the store and each disk.
func (b standbyBox) adoptLine(text string) string {
	b.t.Helper()
	line := regexp.MustCompile(`(?m)dfs node adopt --.*$`).FindString(text)
	expect.Contains(b.t, line, "--data "+b.a.Data)
	for _, d := range b.a.Disks {
		expect.Contains(b.t, line, "--disk "+d.Dir)
	}
	return line
}

// takeStandby pastes the command on a stopped box. The box must then have all these files, and keep the old store.
func (b standbyBox) takeStandby(line string, want map[string]string) {
	b.t.Helper()
	out, err := b.Paste(line + " --config " + b.a.Config)
	if err != nil {
		b.t.Fatalf("%s: %v\n%s", line, err, out)
	}
	expect.Match(b.t, "from a standby.*older store +"+b.a.Data+"/aside-", out)
	expect.Value(os.Stat(regexp.MustCompile(`older store +(\S+)`).FindStringSubmatch(out)[1] + "/node.json"))
	b.want = want
	b.boot()
	expect.Match(b.t, "frees space again", b.Run("fsck"))
	b.Run("status", "--wait-healthy")
	b.verify("from the standby")
}

// checkUnreadable starts a node whose store is old, and reads before anybody has asked for the status.
func (b standbyBox) checkUnreadable() admin.Warning {
	b.t.Helper()
	b.a.Start()
	b.WaitLeader()
	m := b.Mount()
	defer m.Unmount()
	if _, err := os.ReadFile(m.Path("film")); !errors.Is(err, syscall.EIO) {
		b.t.Fatalf("a read beside a newer standby: %v, want EIO", err)
	}
	b.Refuses(b.t, "older than its standby", "read", "/film")
	return b.advice(admin.FaultOldStore)
}

// Only small files are written, so no pool data shows that the standby had stopped.
func TestAdoptKnowsThatTheStandbyHadStopped(t *testing.T) {
	tier.Long(t)
	b := newStandbyBox(t, 700, 300, 300)
	kept, child := maps.Clone(b.want), b.children()[0]
	b.stopChild()
	for n := range 15 {
		b.writeSmall(fmt.Sprint("lost", n))
	}
	must(t, syscall.Kill(child, syscall.SIGKILL))
	b.a.Kill()
	b.mount.Kill()
	must(t, os.RemoveAll(b.a.Data))

	a := adopter(b)
	refusal := a.adopt(false, `had stopped: it was last changed at 2\d+-.*later changes are lost.*--accept-old-store`, a.disk(0))
	salvage := regexp.MustCompile(`(dfs salvage .*) DEST`).FindStringSubmatch(refusal)[1]
	expect.Match(t, "had stopped.*whole: 1 files", expect.Value(b.Paste(salvage+" "+t.TempDir())))
	a.adopt(true, "frees no space.*first see: dfs salvage", a.disk(0), "--accept-old-store")
	b.want = kept
	b.boot()
	b.verify("from the stopped standby")
	b.writeSmall("later")
	b.awaitOn(0)
	b.survivesItsSSD() // the minimums of the earlier timeline do not count
}

func TestADamagedLogLeadsToTheStandby(t *testing.T) {
	tier.Long(t)
	b := newDamagedBox(t)
	for n := range 5 {
		b.save(fmt.Sprint("letter", n))
	}
	b.a.Kill()
	b.mount.Kill()
	damagedBox{standbyBox: b.standbyBox, standby: b.a.Data}.rotLog("letter1")
	b.a.Start()
	if !b.a.Process().Wait(patience) {
		t.Fatal("the node runs with a damaged log")
	}
	line := b.adoptLine(harness.LastWords(b.a.Log))
	cut := []string{"node", "recover", "--config", b.a.Config, "--cut-log", "--yes"}
	for _, command := range [][]string{cut, {"status", "--config", b.a.Config}} {
		if code, out := b.Exit(command...); code == 0 || b.adoptLine(out) != line {
			t.Errorf("%v exits with %d, and the node has advised %s:\n%s", command, code, line, out)
		}
	}
	label := filepath.Join(b.a.Disks[0].Dir, "label.json")
	must(t, os.Rename(label, label+".away"))
	b.Refuses(t, "is missing, and may have a standby", cut...)
	must(t, os.Rename(label+".away", label))

	dest := t.TempDir()
	salvage := slices.Concat([]string{"salvage", "--store", b.a.Data}, b.a.DiskFlags())
	b.Says(t, "from the standby.*not whole: 0", append(salvage, dest)...)
	harness.SameTree(t, "salvaged", b.want, harness.Hashes(t, filepath.Join(dest, "files")))
	b.Refuses(t, "uncertain +/", append(salvage, "--accept-old-store", t.TempDir())...)

	damaged := b.takeImage(b.a.Data)
	b.Says(t, "new cluster", append(cut, "--accept-old-store")...)
	b.adoptLine(b.checkUnreadable().Next)
	b.a.Process().Stop()
	b.putBack(damaged)
	b.takeStandby(line, b.want)
}

func TestARolledBackStoreLeadsToTheStandby(t *testing.T) {
	tier.Long(t)
	b := newStandbyBox(t, 800, 700)
	var old image
	b.reboot(func() { old = b.takeImage(b.a.Data) })
	b.awaitOn(0)
	b.writeSeries("newer", 2, mib)
	b.writeSmall("small")
	newer := b.want
	b.halt()
	b.putBack(old)
	b.checkUnreadable()
	b.a.Process().Stop()
	advice := b.checkUnreadable() // now the store is marked from the start
	if strings.Contains(advice.Next, "resume") {
		t.Errorf("the advice erases the standby: %s", advice.Next)
	}
	b.a.Process().Stop()
	adopter(b).dateCopies(time.Now().Add(24 * time.Hour)) // as after erasures, and a mark on the next day

	dest := t.TempDir()
	testcluster.RunProgram(t, harness.Binary(t), slices.Concat([]string{"salvage", "--store", b.a.Data, dest}, b.a.DiskFlags())...)
	harness.SameTree(t, "salvaged", newer, harness.Hashes(t, filepath.Join(dest, "files")))
	b.takeStandby(b.adoptLine(advice.Next), newer)
}

// A sector that the drive cannot read gives an I/O error, and no wrong checksum. A directory that the log cannot remove
// causes such an error here.
func TestAnUnreadableLogLeadsToTheStandby(t *testing.T) {
	tier.Long(t)
	b := newDamagedBox(t)
	b.save("letter")
	b.a.Kill()
	b.mount.Kill()
	damagedBox{standbyBox: b.standbyBox, standby: b.a.Data}.rotLog("letter")
	must(t, os.MkdirAll(filepath.Join(b.a.Data, "raft/log/fill-00000000000000ff/obstacle"), 0o700))
	b.a.Start()
	if !b.a.Process().Wait(patience) {
		t.Fatal("the node runs with an unreadable log")
	}
	_, refusal := b.Exit("node", "recover", "--config", b.a.Config, "--cut-log", "--yes")
	line := b.adoptLine(refusal)
	if words := harness.LastWords(b.a.Log); !strings.Contains(words, line) {
		t.Errorf("the cut advises %s, but the node: %s", line, words)
	}
	b.takeStandby(line, b.want)
}
