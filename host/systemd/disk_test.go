package systemd

import (
	"strings"
	"testing"
)

func TestDiskDropIn(t *testing.T) {
	for dir, want := range map[string]string{
		"/srv/disk-1":  "After=srv-disk\\x2d1.mount srv.mount\n\n[Service]\nReadWritePaths=\"-/srv/disk-1\"\n",
		"/home/a 100%": "BindPaths=\"-/home/a 100%%\"\n",
		"/homer":       "ReadWritePaths=\"-/homer\"\n",
	} {
		if got := diskDropInText(dir); !strings.HasSuffix(got, want) || strings.Contains(got, "Requires") {
			t.Errorf("%s:\n%s", dir, got)
		}
	}
	if CheckDiskPath("/srv/a\nUser=root") == nil {
		t.Error("a path with a newline is accepted")
	}
}

func TestOpening(t *testing.T) {
	for _, c := range []struct{ dir, mountPoint, want string }{
		{dir: "/srv/disk1/pool", mountPoint: "/srv/disk1", want: "/srv/disk1"},
		{dir: "/var/pool", mountPoint: "/var", want: "/var/pool"},
		{dir: "/tmp/disk/pool", mountPoint: "/tmp/disk", want: "/tmp/disk/pool"},
	} {
		if got := opening(c.dir, c.mountPoint); got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
