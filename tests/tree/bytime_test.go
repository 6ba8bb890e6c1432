package tree

import (
	"fmt"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"dfs/posixclient"
	"dfs/tests/support/tier"
)

func isDirNamed(e os.DirEntry, name string) bool { return e.IsDir() && e.Name() == name }

func TestSnapshotsByTime(t *testing.T) {
	tier.Long(t)
	const count = 4 // several of them share a second, unless the machine is very slow
	c := startCluster(t)
	client, err := posixclient.Dial(t.Context(), []string{c.Addresses()}, posixclient.Options{})
	must(t, err)
	defer func() { must(t, client.Close()) }()
	start := time.Now().Truncate(time.Second)
	for i := range count {
		must(t, client.WriteFile("/f", fmt.Append(nil, i), 0o644))
		c.Run("snapshot", "create", fmt.Sprint("s", i))
	}
	list, err := client.ReadDir("/.dfs/by-time")
	if len(list) != count {
		t.Fatalf("the library lists %v, %v", list, err)
	}
	var names []string
	for i, e := range list {
		names = append(names, e.Name())
		at, err := time.Parse("2006-01-02T150405Z", e.Name())
		if err != nil || at.Before(start) || time.Until(at) > count*time.Second {
			t.Errorf("%s is not the time of a snapshot since %v: %v", e.Name(), start, err)
		}
		if got, err := client.ReadFile("/.dfs/by-time/" + e.Name() + "/f"); string(got) != fmt.Sprint(i) {
			t.Errorf("snapshot %d has %q, %v", i, got, err)
		}
	}
	wantError(t, "mkdir -p", client.MkdirAll("/.dfs/by-time/x/y", 0o755), syscall.EROFS)

	for _, flags := range kinds {
		m := c.Mount(flags...)
		dir := m.Path(".dfs/by-time") + "/"
		wantNames(t, dir, names...)
		for i, name := range names {
			wantContent(t, dir+name+"/f", fmt.Sprint(i))
		}
		wantError(t, "write", os.WriteFile(dir+names[0]+"/f", nil, 0o644), syscall.EROFS)

		// A lookup of the snapshot's other name must not move a directory that is in use.
		open, err := os.Open(dir + names[0])
		must(t, err)
		wantContent(t, m.Path(".dfs/snapshots/s0/f"), "0")
		wantNames(t, fmt.Sprintf("/proc/self/fd/%d/..", open.Fd()), names...)
		must(t, open.Close())

		last := len(names) - 1
		c.Run("snapshot", "rm", fmt.Sprint("s", last))
		_, err = os.Stat(dir + names[last])
		wantError(t, "a removed snapshot", err, os.ErrNotExist)
		names = slices.Delete(names, last, last+1)
	}
}
