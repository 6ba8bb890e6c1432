package recipes

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"testing"

	"dfs/tests/harness"
)

// volumes binds two volumes as a container engine does: a directory of the mount with the default propagation, and
// the parent of the mount point with rslave. Only the second follows a new mount, which is why
// docs/guides/services.md warns of it.
const volumes = `set -e
mount --rbind --make-rprivate /mnt/volumes/dfs/app /mnt/plain
mount --rbind --make-rslave /mnt/volumes /mnt/following
echo -n container >/mnt/following/dfs/app/started
exec sleep 300`

func (s site) testContainer(t *testing.T) {
	for _, dir := range []string{"/mnt/plain", "/mnt/following", s.other.Path("app")} {
		mkdir(t, dir)
	}
	must(t, syscall.Mount("", "/mnt", "", syscall.MS_SHARED, "")) // as systemd does for every mount
	m := s.mountAt(t, "/mnt/volumes/dfs")
	p := harness.StartProcess(t, t.TempDir()+"/log", "unshare", "--mount", "--propagation=slave", "sh", "-c", volumes)
	defer p.Kill()
	harness.Eventually(t, patience, "the container's write", func() bool {
		got, _ := os.ReadFile(s.other.Path("app/started"))
		return string(got) == "container"
	})
	want := func(path, content string, failure error) {
		t.Helper()
		got, err := os.ReadFile(fmt.Sprintf("/proc/%d/root%s", p.PID(), path))
		if string(got) != content || !errors.Is(err, failure) {
			t.Errorf("%s has %q, %v; want %q, %v", path, got, err, content, failure)
		}
	}
	write(t, s.other.Path("app/f"), "before")
	want("/mnt/plain/f", "before", nil)
	want("/mnt/following/dfs/app/f", "before", nil)

	m.Kill()
	m.Start()
	write(t, s.other.Path("app/g"), "after")
	want("/mnt/plain/g", "", syscall.ENOTCONN)
	want("/mnt/following/dfs/app/g", "after", nil)
}
