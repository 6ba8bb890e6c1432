package away

import (
	"os"
	"strings"
	"testing"

	"dfs/internal/vocab/lockstate"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
)

// TestUserGoesOnAfterAFence runs commands that rely on changes which a fence has undone.
func TestUserGoesOnAfterAFence(t *testing.T) {
	const root user = 0
	film := strings.Repeat("film", 1<<20)
	s := startSite(t, "inbox", "inbox/album", "photos", "letters")
	for path, content := range map[string]string{"inbox/album/beach": "sand", "inbox/film": film, "letters/doc": "old"} {
		s.writeSynced(s.desktop, path, content)
	}
	s.WaitPooled(len(film))
	// The rehearsal takes the locks.
	root.do(t, s.laptop, `mv inbox/album inbox/film photos/; mv photos/* inbox/; : >letters/doc.tmp`)
	s.laptop.Sync()
	s.CheckNoErrorLogged()

	restore := s.cutLink()
	must(t, os.Rename(s.laptop.Path("inbox/album"), s.laptop.Path("photos/album")))
	must(t, os.Rename(s.laptop.Path("inbox/film"), s.laptop.Path("photos/film")))
	expect.WriteFile(t, s.laptop.Path("letters/doc.tmp"), "new")
	must(t, os.Chmod(s.laptop.Path("letters"), 0o700))
	s.awaitSession(lockstate.Absent)
	expect.Names(t, s.desktop.Path("inbox"), "album", "film")
	s.checkFenced()
	restore()

	for script, refusal := range map[string]string{
		"rm -r inbox":                    "Operation not permitted",
		"echo other >inbox/album/beach":  "Operation not permitted",
		"mv letters/doc.tmp letters/doc": "Input/output error",
	} {
		out, _ := root.shell(s.laptop, script)
		expect.Contains(t, out, refusal)
	}
	harness.Eventually(t, patience, "the rescue of the film", func() bool { return len(s.rescued("0", "photos/film")) > 0 })
	if root.do(t, s.desktop, "cat dfs-rescued/0/*/photos/film") != film {
		t.Error("the rescued film is not whole")
	}
	expect.Contains(t, root.do(t, s.desktop, "cat inbox/album/beach letters/doc; stat -c %a letters"), "sandold700")
	expect.Contains(t, root.do(t, s.desktop, "cat dfs-rescued/0/*/'undone moves.txt'"), "/inbox/album", "/photos/album")
	root.do(t, s.laptop, "mv inbox/album photos/; rm -r inbox photos")
}
