package away

import (
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/internal/vocab/away"
	"dfs/internal/vocab/lockstate"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

// pages returns one page for each letter.
func pages(letters string) string {
	var all strings.Builder
	for _, letter := range letters {
		all.WriteString(strings.Repeat(string(letter), os.Getpagesize()))
	}
	return all.String()
}

// overtakeMapping stores into the first and the last page of a file on the laptop. While the link is cut, the desktop
// writes the second page.
func (s *site) overtakeMapping() (mapping []byte) {
	s.writeSynced(s.desktop, "mapped", pages("abc"))
	fd := expect.Value(unix.Open(s.laptop.Path("mapped"), unix.O_RDWR|unix.O_CLOEXEC, 0))
	mapping = expect.Value(unix.Mmap(fd, 0, 3*os.Getpagesize(), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED|unix.MAP_POPULATE))
	s.t.Cleanup(func() { must(s.t, unix.Munmap(mapping)) })
	must(s.t, unix.Close(fd))
	s.CheckNoErrorLogged()

	restore := s.cutLink()
	copy(mapping, pages("M"))
	copy(mapping[2*os.Getpagesize():], pages("N"))
	s.awaitSession(lockstate.Absent)
	rival := expect.Value(os.OpenFile(s.desktop.Path("mapped"), os.O_WRONLY|os.O_SYNC, 0))
	defer rival.Close()
	expect.Value(rival.WriteAt([]byte(pages("R")), int64(os.Getpagesize())))
	s.checkFenced()
	restore()
	return mapping
}

func (s *site) checkMappingRescued() {
	s.t.Helper()
	const name = "mapped (" + away.ChangedSuffix + ")"
	harness.Eventually(s.t, patience, "the rescue", func() bool { return len(s.rescued("0", name)) > 0 })
	expect.Content(s.t, s.rescued("0", name)[0], pages("MRN"))
	expect.Content(s.t, s.desktop.Path("mapped"), pages("aRc"))
	expect.Content(s.t, s.laptop.Path("mapped"), pages("aRc"))
	if copies := s.rescued("0", "*"); len(copies) != 1 {
		s.t.Errorf("the copies are %q", copies)
	}
}

func TestStoresOfAnOvertakenMappingAreRescued(t *testing.T) {
	tier.Long(t)
	s := startSite(t)
	mapping := s.overtakeMapping()
	s.checkMappingRescued()
	if err := unix.Msync(mapping, unix.MS_SYNC); err != unix.EIO {
		t.Errorf("msync: %v, want EIO", err)
	}
	harness.Eventually(t, patience, "the status to name the rescue", func() bool {
		status, _ := s.Try("status")
		return strings.Contains(status, away.RescueFolder)
	})
}

func TestEndOnFenceSavesTheStoresOfAMapping(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.Mounts)
	s, _ := startServers(t, t.TempDir())
	s.overtakeMapping()
	s.checkEnded(`("/mapped") are saved`)
	s.Run("umount", s.laptop.Dir)
	s.laptop.Start()
	s.checkMappingRescued()
}

// A program still has the mapping when the mount gets its signal.
func TestEndingMountWritesMappingsBack(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.Program("python3"))
	s := startPair(t)
	s.writeSynced(s.desktop, "mapped", "old")
	mapper := startPython(t, s.laptop.Dir, "python3")
	mapper.succeeds(`pages = mmap.mmap(os.open("mapped", os.O_RDWR), 0); pages[:] = b"new"`)
	s.laptop.Process().Signal(unix.SIGTERM)
	s.awaitExit()
	expect.Content(t, s.desktop.Path("mapped"), "new")
}
