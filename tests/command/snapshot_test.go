package command

import (
	"bytes"
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"dfs/admin"
	"dfs/tests/harness"
)

func decoded[T any](t *testing.T, text string) (value T) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &value); err != nil {
		t.Fatalf("%v in:\n%s", err, text)
	}
	return value
}

func listSnapshots(t *testing.T, c *harness.Cluster) []admin.Snapshot {
	t.Helper()
	return decoded[[]admin.Snapshot](t, c.Run("snapshot", "ls", "--json"))
}

func TestSnapshotCommands(t *testing.T) {
	c := harness.Start(t, harness.Options{})
	t.Run("space", func(t *testing.T) { checkSnapshotSpace(t, c) })
	t.Run("names", func(t *testing.T) { checkSnapshotNames(t, c) })
	t.Run("schedule", func(t *testing.T) { checkSnapshotSchedule(t, c) })
}

func checkSnapshotSpace(t *testing.T, c *harness.Cluster) {
	const size = 2 << 20
	m := c.Mount()
	must(t, os.WriteFile(m.Path("file"), bytes.Repeat([]byte("x"), size), 0o644))
	if s := decoded[admin.Snapshot](t, c.Run("snapshot", "create", "--json", "full")); s.UsedBytes < size {
		t.Errorf("the snapshot lacks the file: %+v", s)
	}
	must(t, os.Remove(m.Path("file")))
	held := func() uint64 { return decoded[admin.Status](t, c.Run("status", "--json")).Snapshots.HeldBytes }
	harness.Eventually(t, time.Minute, "the snapshot to hold the file", func() bool {
		return listSnapshots(t, c)[0].HeldBytes >= size && held() >= size
	})
	if out := c.Run("snapshot", "ls"); !regexp.MustCompile(`\nfull +\d{4}-.* 2\.0 MiB +2\.0 MiB\n`).MatchString(out) {
		t.Errorf("dfs snapshot ls:\n%s", out)
	}
	if out := c.Run("status"); !strings.Contains(out, "snapshots: 1, holding ") {
		t.Errorf("dfs status:\n%s", out)
	}
	c.Run("snapshot", "rm", "full")
	harness.Eventually(t, time.Minute, "the space to come back", func() bool { return held() == 0 })
	m.Unmount()
}

func checkSnapshotNames(t *testing.T, c *harness.Cluster) {
	noPreset := []string{"DFS_CLUSTER="}
	names := []string{
		c.Run("snapshot", "create"),
		dfs(t, "", noPreset, "snapshot", "create", c.Addresses()).out,
		dfs(t, "", noPreset, "snapshot", "create", c.Addresses(), "früh am Tag").out,
		c.Run("snapshot", "create", "noon:12"),
	}
	var listed []string
	for _, s := range listSnapshots(t, c) {
		listed = append(listed, s.Name+"\n")
	}
	if !slices.Equal(listed, names) || !regexp.MustCompile(`^(\d{4}-\S+\n){2}früh am Tag\nnoon:12\n$`).MatchString(strings.Join(names, "")) {
		t.Errorf("created %q, listed %q", names, listed)
	}
	for _, tt := range []struct {
		args []string
		code int
		says string
	}{
		{[]string{"create", "noon:12"}, 1, "exists already"},
		{[]string{"create", "a/b"}, 1, "contains a slash"},
		{[]string{"create", "\xff"}, 1, "not valid UTF-8"},
		{[]string{"create", "auto-daily-1"}, 1, "reserved for the schedule"},
		{[]string{"create", ""}, 2, "name is empty"},
		{[]string{"rm", "missing"}, 1, `no snapshot named "missing"`},
		{[]string{"schedule", "--hourly", "-1"}, 1, "from 0 to 200"},
		{[]string{"schedule", "--hourly", "often"}, 2, `"often"`},
	} {
		r := dfs(t, "", []string{"DFS_CLUSTER=" + c.Addresses()}, append([]string{"snapshot"}, tt.args...)...)
		if r.code != tt.code || !strings.Contains(r.errors, tt.says) {
			t.Errorf("dfs snapshot %q: exit code %d, want %d and %q in: %s", tt.args, r.code, tt.code, tt.says, r.errors)
		}
	}
}

func checkSnapshotSchedule(t *testing.T, c *harness.Cluster) {
	scheduled := func(prefix string) func() bool {
		return func() bool {
			return slices.ContainsFunc(listSnapshots(t, c), func(s admin.Snapshot) bool { return strings.HasPrefix(s.Name, prefix) })
		}
	}
	c.Run("snapshot", "schedule", "--daily", "7")
	harness.Eventually(t, time.Minute, "the first daily snapshot", scheduled("auto-daily-"))
	c.WaitLeader().Kill()
	if out := c.Run("snapshot", "schedule", "--weekly", "4"); !strings.Contains(out, "0 hourly, 7 daily and 4 weekly") {
		t.Errorf("the next leader's schedule: %s", out)
	}
	harness.Eventually(t, time.Minute, "the next leader's weekly snapshot", scheduled("auto-weekly-"))
}
