package release

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"dfs/internal/testing/tier"
	"dfs/tests/harness"
)

// TestDuOfBothBuildsAgrees runs both commands against a node of each build. A released node cannot list the changes of
// one folder.
func TestDuOfBothBuildsAgrees(t *testing.T) {
	tier.Long(t)
	bothWays(t, []harness.Release{harness.Release06}, func(t *testing.T, b builds) {
		c := b.start(t, 1)
		m := c.Mount()
		must(t, os.MkdirAll(m.Path("home/photos"), 0o755))
		for night := range 3 {
			for _, name := range []string{"other", "home/notes", "home/photos/edited"} {
				must(t, os.WriteFile(m.Path(name), pattern(name, 50_000*(night+1)), 0o644))
			}
			c.Run("snapshot", "create", fmt.Sprint("night", night))
		}
		must(t, os.Remove(m.Path("home/notes")))
		m.Unmount()
		want := c.Run("du", "--json", "/home")
		c.UseBinary(b.second)
		if got := c.Run("du", "--json", "/home"); got != want || !strings.Contains(got, "/home/photos") {
			t.Errorf("the other build prints\n%s\nwant\n%s", got, want)
		}
	})
}
