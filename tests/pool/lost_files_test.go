package pool

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"dfs/admin"
	"dfs/pool/report"
	"dfs/tests/support/expect"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

func (s *site) wantPhotosNamed(want int, args ...string) (out string) {
	s.t.Helper()
	out, _ = s.Try(args...) // a list with files exits with 1
	if got := strings.Count(out, "/photo-"); got != want {
		s.t.Errorf("dfs %v names %d photos, want %d; it ends with: %s", args, got, want, out[max(0, len(out)-500):])
	}
	return out
}

func TestTwoDisksDieUnderManyPhotos(t *testing.T) {
	tier.Long(t)
	const photos, photoBytes, diskBytes = 1200, 64 << 10, 256 * mib
	s := newSite(t, testcluster.Options{Plain: true, Parity: 1, DiskBytes: diskBytes})
	name := func(i int) string { return fmt.Sprint("photo-", i) }
	for i := range photos {
		s.write(name(i), photoBytes)
	}
	s.WaitPooled(photos * photoBytes)
	s.WaitIdle()
	s.Run("snapshot", "create", "night")
	for _, n := range s.Nodes[:2] {
		id := s.id(n.Disks[0])
		n.Disks[0].Lose()
		s.Run("disk", "forget", "--accept-loss", id)
	}
	for _, n := range s.Nodes[:2] {
		n.AddDisk(s.NewDisk(diskBytes))
	}
	patient := s.Mount("--quorum-wait", "1h")
	if _, err := os.ReadFile(patient.Path(name(0))); !errors.Is(err, syscall.EIO) {
		t.Errorf("reading a lost file: %v", err)
	}
	patient.Unmount()

	s.wantPhotosNamed(photos, "pool", "status", "--lost")
	s.wantPhotosNamed(photos, "fsck", "--snapshot", "night")
	before := regexp.MustCompile(`auto-before-repair-\S+`).FindString(s.wantPhotosNamed(photos, "fsck", "--repair", "--accept-loss", "/"))
	s.wantPhotosNamed(photos, "pool", "status", "--lost")
	expect.Match(t, "--lost.*--accept-loss", s.advice(admin.WarnZeroed).Next)

	must(t, os.WriteFile(s.mount.Path(name(0)), []byte(strings.Repeat("x", photoBytes)), 0o600))
	s.remove(name(1))
	s.wantPhotosNamed(1, "fsck", "--accept-loss", "/"+name(2))
	s.Refuses(t, "no file at or below", "fsck", "--accept-loss", "/photo")
	s.wantPhotosNamed(photos-3, "fsck", "--accept-loss", "/")
	s.WaitPool("only snapshots to lack data", func(p report.Pool) bool {
		return p.ZeroedFiles == 0 && len(p.DamagedSnapshots) == 2
	})
	s.Says(t, `no file has lost data.*snapshot "night"`, "pool", "status", "--lost")
	advice := s.advice(admin.FaultOldLoss)
	expect.Match(t, "night, "+before, advice.Next)
	s.paste(advice, "dfs snapshot rm")
	s.Run("snapshot", "rm", before)
	s.Run("status", "--wait-healthy", "--wait", patience.String())
}
