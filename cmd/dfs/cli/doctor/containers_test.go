package doctor

import (
	"os"
	"regexp"
	"slices"
	"testing"

	"dfs/host/containers"
	"dfs/host/mountpoint"
	"dfs/host/systemd"
	"dfs/tests/support/dockertest"
	"dfs/tests/support/expect"
)

// showService makes systemctl print these properties.
func showService(t *testing.T, properties string) {
	m := machineWith(t, map[string]string{"systemctl": "#!/bin/sh\ncat <<'END'\n" + properties + "\nEND\n"})
	t.Setenv("PATH", m.root+":"+os.Getenv("PATH"))
}

func dockerOn(t *testing.T, use containers.Use, mount mountpoint.State) func(check) {
	use.Engine, use.Unit, use.Dir = "Docker", "docker.service", mount.Dir
	socket := dockertest.With(t, "{}", "[]")
	return func(c check) {
		checkContainers(t.Context(), c, []containers.Use{use}, []mountpoint.State{mount}, socket)
	}
}

func TestContainersNeedTheOption(t *testing.T) {
	showService(t, "Requires=dfs-ready@mnt-dfs.target")
	writer := containers.Use{Writes: true}
	mount := func(unit string, onFence mountpoint.OnFence) mountpoint.State {
		return mountpoint.State{Dir: "/mnt/dfs", Unit: unit, OnFence: onFence}
	}
	const fstab, unit = "mnt-dfs.mount", "dfs-mount@mnt-dfs.service"
	want(t, OK, "Docker uses /mnt/dfs", dockerOn(t, writer, mount(fstab, mountpoint.Ends)))
	want(t, OK, "Docker uses /mnt/dfs", dockerOn(t, containers.Use{}, mount(fstab, mountpoint.Heals)))
	want(t, Warning, "add end-on-fence to the options of its line", dockerOn(t, writer, mount(fstab, mountpoint.Heals)))
	want(t, Warning, `Environment="OPTIONS=--end-on-fence"`, dockerOn(t, writer, mount(unit, mountpoint.Heals)))
	want(t, Warning, "a thin mount, which cannot have", dockerOn(t, writer, mount(unit, mountpoint.Thin)))
	want(t, Warning, "systemd does not mount again", dockerOn(t, writer, mount("", mountpoint.Ends)))
	want(t, Skipped, "only root", dockerOn(t, writer, mount(fstab, mountpoint.Unknown)))
	writer.Followers = []string{"7", "9"}
	want(t, Warning, "old instance of a service (process 7, 9)", dockerOn(t, writer, mount(fstab, mountpoint.Ends)))
}

func TestContainersNeedTheTie(t *testing.T) {
	const (
		target  = `"dfs-ready@mnt-a\\x20b.target"`
		mount   = `"mnt-a\\x20b.mount"`
		enabled = "UnitFileState=enabled\n"
	)
	check := dockerOn(t, containers.Use{Views: []string{"/srv/view"}},
		mountpoint.State{Dir: "/mnt/a b", Unit: `mnt-a\x20b.mount`})
	for _, tied := range []string{
		enabled + "Requires=docker.socket " + target + "\nWantedBy=multi-user.target " + target,
		enabled + "Requires=" + mount + "\nWantedBy=" + mount, // the with-dfs.conf of release 0.7
		enabled + "BindsTo=srv-view.mount\nWantedBy=srv-view.mount",
		"UnitFileState=disabled\nRequires=" + target,
	} {
		showService(t, tied)
		want(t, OK, "is tied", check)
	}
	for _, untied := range []string{
		enabled + "Requires=docker.socket\nWantedBy=" + target,
		enabled + "Requires=" + target + "\nWantedBy=multi-user.target",
		enabled + "Requires=dfs-ready@mnt-other.target\nWantedBy=dfs-ready@mnt-other.target",
	} {
		showService(t, untied)
		want(t, Warning, `'Requires=dfs-ready@mnt-a\x20b.target'`, check)
	}
	t.Setenv("PATH", t.TempDir())
	want(t, Skipped, "systemctl cannot show", check)
}

func TestAdvisedTieIsTheShippedOne(t *testing.T) {
	shipped := regexp.MustCompile(`(?m)^[^#\n].*`).FindAllString(expect.ReadFile(t, "../../../../packaging/examples/with-dfs.conf"), -1)
	if advised := systemd.TieLines("/mnt/dfs"); !slices.Equal(advised, shipped) {
		t.Errorf("doctor advises %q, but with-dfs.conf has %q", advised, shipped)
	}
}

func engineOn(t *testing.T, engine, unit, socket string) func(check) {
	uses := []containers.Use{{Engine: engine, Unit: unit, Dir: "/mnt/dfs"}}
	mounts := []mountpoint.State{{Dir: "/mnt/dfs", Unit: "mnt-dfs.mount"}}
	return func(c check) { checkContainers(t.Context(), c, uses, mounts, socket) }
}

func TestATieDoesNotRestartAllContainers(t *testing.T) {
	showService(t, "Requires=dfs-ready@mnt-dfs.target")
	live, absent := dockertest.With(t, `{"LiveRestoreEnabled": true}`, "[]"), t.TempDir()+"/absent"
	want(t, Warning, "has live-restore", engineOn(t, containers.Docker, "docker.service", live))
	want(t, Skipped, "whether it has live-restore", engineOn(t, containers.Docker, "docker.service", absent))
	want(t, Warning, "does not restart its containers", engineOn(t, containers.Containerd, "containerd.service", absent))
	want(t, Warning, "liveness probe", engineOn(t, containers.Kubernetes, "k3s.service", absent))
	want(t, Warning, "does not restart its containers", engineOn(t, containers.Podman, "", absent))
	want(t, OK, "is tied", engineOn(t, containers.Podman, "db.service", absent))
}

func TestAdviceWritesTheFileOfSetup(t *testing.T) {
	socket := dockertest.With(t, "{}", "[]")
	showService(t, "UnitFileState=enabled")
	want(t, Warning, systemd.TieFile("docker", "/mnt/dfs")+" && systemctl enable docker.service && systemctl restart docker.service",
		engineOn(t, containers.Docker, "docker.service", socket))
	showService(t, "UnitFileState=generated") // systemctl refuses to enable a unit of Quadlet
	want(t, Warning, ".conf && systemctl daemon-reload && systemctl restart db.service",
		engineOn(t, containers.Podman, "db.service", socket))
}
