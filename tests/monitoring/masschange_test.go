package monitoring

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/testcluster"
)

// After a mishap to files in the pool and in the store, the command of the message brings them all back.
func TestMassChangeIsReportedAndUndone(t *testing.T) {
	overwrite := func(path string) error {
		return os.WriteFile(path, []byte(strings.Repeat("x", int(expect.Value(os.Stat(path)).Size()))), 0)
	}
	t.Run("deleted", func(t *testing.T) { undoMassChange(t, false, "it's before", os.Remove, "--only-missing") })
	t.Run("overwritten", func(t *testing.T) { undoMassChange(t, true, "-12:00", overwrite, "--keep-added") })
}

func undoMassChange(t *testing.T, isPlain bool, snapshot string, mishap func(path string) error, flag string) {
	t.Parallel()
	in := startInbox(t)
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, Plain: isPlain, NoPool: true,
		NodeFlags: []string{"--capacity", "1G"}})
	for range 2 {
		c.Nodes[0].AddDisk(c.NewDisk(256 << 20))
	}
	c.Run("pool", "enable", "--parity", "1", "--across", "disks")
	c.Run("notify", "add", "--after", "1s", in.url)
	m := c.Mount()
	want := map[string]string{"film": harness.WriteRandom(t, m.Path("film"), "film", 1, 20<<20)}
	for i := range 10 {
		name := fmt.Sprint("note", i)
		want[name] = harness.WriteRandom(t, m.Path(name), name, 1, 10<<10)
	}
	c.WaitPooled(20 << 20)
	c.Run("snapshot", "create", "--", snapshot)
	for name := range want {
		expect.NoError(t, mishap(m.Path(name)))
	}
	c.Run("snapshot", "create", "after")

	message := in.await(t, "deleted or overwritten")
	if message.MassChange.Snapshot != snapshot || message.Verdict != "healthy" {
		t.Errorf("a %s cluster names %q", message.Verdict, message.MassChange.Snapshot)
	}
	for _, start := range []string{"dfs snapshot diff", "dfs snapshot restore " + flag} {
		command := regexp.MustCompile(start + " .*").FindString(message.Text)
		if out, err := c.Paste(command); err != nil {
			t.Fatalf("%s: %v\n%s", command, err, out)
		}
	}
	harness.SameTree(t, "after the command", want, harness.Hashes(t, m.Dir))
	c.CheckNoErrorLogged()
}
