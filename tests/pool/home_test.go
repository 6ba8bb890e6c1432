package pool

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dfs/admin"
	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

const enableOnOneBox = "pool enable --parity 1 --across disks"

// noStandbyFits is the warning for disks of 64 MiB.
const noStandbyFits = "warning: no disk can take a standby of the store .* free, and needs "

// newLoneBox has one member with disks of 64 MiB, and no pool yet.
func newLoneBox(t *testing.T, disks int) (*site, *harness.Node) {
	s := newSite(t, testcluster.Options{Nodes: 1, NoPool: true})
	for range disks {
		s.Nodes[0].AddDisk(s.NewDisk(64 * mib))
	}
	return s, s.Nodes[0]
}

func (s *site) lineSays(line, pattern string) {
	s.t.Helper()
	s.Says(s.t, pattern, strings.Fields(line)...)
}

func (s *site) lineFails(line, pattern string) {
	s.t.Helper()
	s.Refuses(s.t, pattern, strings.Fields(line)...)
}

func TestOneBoxWithABackupJobIsRestored(t *testing.T) {
	tier.Long(t)
	s, a := newLoneBox(t, 3)
	s.lineFails("pool enable", "run: dfs "+enableOnOneBox)
	s.lineFails("pool enable --across racks", "give disks or boxes")
	s.lineFails("pool enable --on a", "give --across disks --on NODE")
	s.lineFails("pool enable --store-is-mirrored", "add --across disks")
	repository := filepath.Join(s.NewDisk(64*mib).Dir, "repository") // on no drive of the store
	s.Run("backup", "init", repository)
	s.Run("backup", "job", "add", "--config", a.Config, "night", repository)
	harness.WriteRandom(t, filepath.Join(a.Disks[0].Dir, "old"), "old", 1, 16*mib)
	harness.Eventually(t, patience, "the forecast", func() bool {
		return strings.Contains(s.Run(strings.Fields(enableOnOneBox+" --dry-run")...), "other files take 16.0 MiB")
	})
	expect.Match(t, "(?s)cannot tell which drives.*"+noStandbyFits, s.Pipe(t, "", strings.Fields(enableOnOneBox)...))
	s.lineFails("pool set --across boxes", "first add a member")
	s.writePooled("film", 8*mib)
	s.Run("backup", "job", "run", "night")
	s.lineSays("status --check", "healthy: .*1 more of the pool's disks may fail; .* changes since the backup of")
	s.CheckNoErrorLogged()

	fresh := testcluster.Start(t, testcluster.Options{Nodes: 1, NoPool: true})
	for range 2 {
		fresh.Nodes[0].AddDisk(fresh.NewDisk(64 * mib))
	}
	fresh.Run("pool", "enable", "--copies", "2", "--across", "disks")
	fresh.Run("restore", repository)
	fresh.WaitPooled(8 * mib)
	fresh.Nodes[0].Disks[0].Lose()
	harness.SameTree(t, "restored", s.want, harness.Hashes(t, fresh.Mount().Dir))
}

func TestOneBoxGrowsAndTheOtherOneSurvives(t *testing.T) {
	tier.Long(t)
	s, a := newLoneBox(t, 4)
	s.lineSays(enableOnOneBox+" --store-is-mirrored", "the pool is enabled")
	s.writePooled("film", 24*mib)
	s.lineSays("pool status", "(?s)3 data . 1 parity.*1 more of its disks, but not the loss of node a")
	b := s.Add("b")
	s.WaitVoter(b)
	s.lineFails("pool set --across boxes", "run dfs disk add DIR on more nodes")
	for range 3 {
		b.AddDisk(s.NewDisk(64 * mib))
	}
	s.lineFails("node remove --force a", "dfs pool set --across disks --on NODE")
	s.CheckNoErrorLogged()

	stop := s.repeat(200*time.Millisecond, func(int) error {
		return os.WriteFile(s.mount.Path("busy"), bytes.Repeat([]byte("x"), mib), 0o644)
	})
	s.paste(s.advice(admin.WarnWaitingDisks), "dfs pool set --across boxes")
	a.Disks[0].Lose()
	s.WaitPool("the switch", func(p report.Pool) bool { return !p.Switching && p.Safety.Survives == 1 })
	stop()
	s.remove("busy")
	s.WaitIdle()
	s.mount.Unmount()
	s.WaitApplied()

	s.Forget(a)
	b.Kill()
	s.Run("node", "recover", "--config", b.Config, "--yes")
	b.Start()
	s.WaitDisks(b)
	out := s.Pipe(t, "", "pool", "set", "--across", "disks", "--on", "b")
	expect.Match(t, "converting", out)
	expect.Match(t, noStandbyFits, out)
	s.Run("node", "remove", "--force", "a")
	s.lineSays("fsck", "frees space again")
	s.WaitIdle()
	s.lineSays("pool status", "24.0 MiB as 2 data . 1 parity")
	s.Run("status", "--wait-healthy")
	b.Disks[0].Lose()
	s.verify("on the second box alone")
}

func TestARunningHomeNodeIsNotReplaced(t *testing.T) {
	tier.Long(t)
	s := newSite(t, testcluster.Options{Nodes: 1, NoPool: true, Plain: true})
	for range 2 {
		s.Nodes[0].AddDisk(s.NewDisk(64 * mib))
	}
	s.lineSays(enableOnOneBox+" --store-is-mirrored", "the pool is enabled")
	b := s.Add("b")
	s.lineFails("node replace a b "+b.Address, "nothing was changed: run dfs node add .*--across disks --on b.* --force a")
	if members := s.Run("node", "ls"); strings.Contains(members, b.Address) {
		t.Fatalf("the new node has become a member:\n%s", members)
	}

	s.Run("node", "add", b.ID, b.Address)
	for range 2 {
		b.AddDisk(s.NewDisk(64 * mib))
	}
	s.lineSays("pool set --across disks --on b", "disks of node b")
	s.lineSays("node remove --force a", "node a is removed")
}
