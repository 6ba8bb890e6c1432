package systemd

import "testing"

func TestOnlyALoginIsLeft(t *testing.T) {
	const ssh = "/user.slice/user-1000.slice/session-4.scope"
	const terminal = "/user.slice/user-1000.slice/user@1000.service/app.slice/konsole.service"
	const apps = "/user.slice/user-1000.slice/user@1000.service/app.slice/"
	for _, c := range []struct {
		group           string
		isRoot, lingers bool
		want            manager
	}{
		{group: ssh, isRoot: true, want: systemManager},
		{group: terminal, isRoot: true, want: systemManager},
		{group: ssh, lingers: true, want: userManager},
		{group: ssh},
		{group: apps + "app-org.gnome.Terminal.slice/vte-spawn-1.scope", want: userManager},
		{group: apps + "app-org.gnome.Terminal.slice/vte-spawn-1.scope", lingers: true, want: userManager},
		{group: apps + "app-org.kde.konsole-7.scope/tab(9).scope", want: userManager},
		{group: apps + "app-org.kde.konsole@1.service", want: userManager},
		{group: apps + "my-mount.service"},
		{group: terminal, lingers: true},
		{group: "/user.slice/user-0.slice/user@0.service/app.slice/files.service", isRoot: true},
		{group: "/system.slice/mnt-dfs.mount", isRoot: true},
		{group: "", isRoot: true},
	} {
		if got := managerAfterLogin(c.group, c.isRoot, c.lingers); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestGroupInEachHierarchy(t *testing.T) {
	for _, table := range []string{"0::/login\n", "2:cpu:/a\n1:name=systemd:/login\n0::/\n", "1:name=systemd:/\n0::/login\n"} {
		if got := groupIn(table); got != "/login" {
			t.Errorf("%q: got %q", table, got)
		}
	}
}
