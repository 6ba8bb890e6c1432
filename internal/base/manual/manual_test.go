package manual

import (
	"os"
	"path/filepath"
	"testing"

	"dfs/tests/support/expect"
)

func TestPlaceIsFoundBesideTheProgram(t *testing.T) {
	installed, source := t.TempDir(), t.TempDir()
	installedPage, sourcePage := installed+"/share/doc/dfs/docs/guides/disks.md", source+"/docs/guides/disks.md"
	for _, page := range []string{installedPage, sourcePage} {
		if err := os.MkdirAll(filepath.Dir(page), 0o755); err != nil {
			t.Fatal(err)
		}
		expect.WriteFile(t, page, "")
	}
	t.Chdir(source) // the working directory must not count
	for program, want := range map[string]string{
		installed + "/bin/dfs":   installedPage,
		source + "/bin/dfs":      sourcePage,
		t.TempDir() + "/bin/dfs": "docs/guides/disks.md of dfs's source",
		"":                       "docs/guides/disks.md of dfs's source",
	} {
		if got := (Place{Guide: "disks.md"}).beside(program); got != want {
			t.Errorf("%q names %q, want %q", program, got, want)
		}
		section := Place{Guide: "disks.md", Section: "Add a disk"}
		if got, want := section.beside(program), `"Add a disk" in `+want; got != want {
			t.Errorf("%q names %q, want %q", program, got, want)
		}
	}
}
