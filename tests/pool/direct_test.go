package pool

import (
	"bytes"
	"math/rand/v2"
	"os"
	"slices"
	"syscall"
	"testing"

	"dfs/pool/report"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// TestFaultsInABulkWrite kills the mount, and later stops one of two boxes, each in the middle of a file.
func TestFaultsInABulkWrite(t *testing.T) {
	tier.Long(t)
	s := newSite(t, testcluster.Options{NoPool: true})
	_, b := s.twoBoxes(s.NewDisk(128 * mib))
	s.remove("film")
	data := make([]byte, 24*mib+1000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	stream := func(name string, midway func(*os.File)) *os.File {
		f, err := os.Create(s.mount.Path(name))
		must(t, err)
		for i, part := range slices.Collect(slices.Chunk(data, mib)) {
			if _, err = f.Write(part); i == 8 {
				midway(f)
			}
			must(t, err)
		}
		return f
	}
	local := t.TempDir() + "/local"
	must(t, os.WriteFile(local, data, 0o600))
	s.Run("cp", local, "dfs:/copied")

	f := stream("cut", func(f *os.File) { must(t, f.Sync()) })
	s.mount.Process().Kill()
	_ = f.Close() // the mount is gone
	s.mount.Kill()
	s.mount.Start()

	f = stream("stalled", func(*os.File) { b.Process().Signal(syscall.SIGSTOP) })
	must(t, f.Sync())
	must(t, f.Close())
	b.Process().Signal(syscall.SIGCONT)

	other := s.Mount()
	for name, least := range map[string]int{"copied": len(data), "cut": 9 * mib, "stalled": len(data)} {
		if got, err := os.ReadFile(other.Path(name)); len(got) < least || !bytes.HasPrefix(data, got) {
			t.Errorf("the %d bytes of %s are no prefix of at least %d: %v", len(got), name, least, err)
		}
		s.remove(name)
	}
	s.WaitPool("all slots to come back", func(p report.Pool) bool {
		// The file of a segment that is still open keeps a few blocks of metadata.
		return p.Idle && p.UsedBytes == 0 && b.Disks[0].In(p).UsedBytes <= 32<<10
	})
	s.Check()
}
