package containers

import (
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"dfs/tests/support/expect"
)

// hostTable has a separate file system at /mnt, a dfs mount in it, and a bind mount of that.
const hostTable = `1 1 8:1 / / rw shared:1 - ext4 /dev/sda1 rw
2 1 8:2 / /mnt rw shared:2 - ext4 /dev/sda2 rw
3 2 0:50 / /mnt/my\040vols/dfs rw shared:3 - fuse.dfs none rw
4 1 0:50 /photos /srv/photos ro shared:3 - fuse.dfs none rw
`

const (
	dir    = "/mnt/my vols/dfs"
	rootFS = "10 9 0:70 / / ro master:9 - overlay overlay rw\n"
	volume = "11 10 0:50 /db /data rw - fuse.dfs none rw\n"
)

// fakeProc is a made-up /proc.
type fakeProc struct {
	*testing.T
	root string
}

func newProc(t *testing.T) fakeProc {
	p := fakeProc{t, t.TempDir()}
	expect.NoError(t, os.Mkdir(p.root+"/self", 0o755))
	expect.WriteFile(t, p.root+"/self/mountinfo", hostTable)
	p.add(2, 1, "dockerd", "/system.slice/docker.service", hostTable)
	return p
}

func (p fakeProc) add(pid, parent int, command, group, mounts string) {
	at := fmt.Sprintf("%s/%d/", p.root, pid)
	expect.NoError(p, os.MkdirAll(at+"fd", 0o755))
	name, _, _ := strings.Cut(command, " ")
	for file, text := range map[string]string{"comm": fmt.Sprintf("%.15s\n", name), "mountinfo": mounts,
		"cmdline": strings.ReplaceAll(command+" ", " ", "\x00"), "cgroup": "0::" + group + "\n",
		"status": fmt.Sprintf("Pid:\t%d\nPPid:\t%d\nTracerPid:\t0\n", pid, parent)} {
		expect.WriteFile(p, at+file, text)
	}
}

// addContainer adds a process and, with the number before it, its shim.
func (p fakeProc) addContainer(pid int, namespace, shimUnit, volumes string) {
	p.add(pid-1, 1, "containerd-shim-runc-v2 -namespace "+namespace+" -id abc", "/system.slice/"+shimUnit, hostTable)
	p.add(pid, pid-1, "postgres", "/system.slice/abc.scope", rootFS+volumes)
}

func (p fakeProc) want(uses ...Use) {
	p.Helper()
	for i := range uses {
		uses[i].Dir = dir
		uses[i].Views = []string{"/srv/photos"}
	}
	if got := Uses(p.root); !reflect.DeepEqual(got, uses) {
		p.Errorf("got  %+v\nwant %+v", got, uses)
	}
}

func TestVolumes(t *testing.T) {
	reader := Use{Engine: Docker, Unit: "docker.service"}
	writer := Use{Engine: Docker, Unit: "docker.service", Writes: true}
	follower := Use{Engine: Docker, Unit: "docker.service", Writes: true, Followers: []string{"11"}}
	above := func(tags string) string {
		return `11 10 8:2 /my\040vols /v rw ` + tags + "- ext4 /dev/sda2 rw\n12 11 0:50 / /v/dfs rw " + tags + "- fuse.dfs none rw\n"
	}
	for name, c := range map[string]struct {
		volumes string
		want    []Use
	}{
		"none":                {},
		"inside":              {volume, []Use{writer}},
		"inside, rslave":      {"11 10 0:50 /db /data rw master:3 - fuse.dfs none rw\n", []Use{writer}},
		"inside, read-only":   {"11 10 0:50 /db /data ro - fuse.dfs none rw\n", []Use{reader}},
		"above":               {above(""), []Use{writer}},
		"above, rslave":       {above("master:2 "), []Use{follower}},
		"above, rshared":      {above("shared:2 "), []Use{follower}},
		"beside, rslave":      {"11 10 8:2 /my /v rw master:2 - ext4 /dev/sda2 rw\n", nil},
		"the container's own": {"11 10 0:51 / /data rw - fuse.dfs none rw\n", nil},
		"in a read-only volume": {"11 10 8:1 /etc/app /app ro - ext4 /dev/sda1 rw\n12 11 0:50 / /app/data rw - fuse.dfs none rw\n",
			[]Use{writer}},
		"a monitoring agent": {`11 10 8:1 / /host ro master:1 - ext4 /dev/sda1 rw
12 11 8:2 / /host/mnt rw master:2 - ext4 /dev/sda2 rw
13 12 0:50 / /host/mnt/my\040vols/dfs rw master:3 - fuse.dfs none rw
14 11 0:50 /photos /host/srv/photos ro master:3 - fuse.dfs none rw
`, nil},
	} {
		t.Run(name, func(t *testing.T) {
			p := newProc(t)
			p.addContainer(11, "moby", "containerd.service", c.volumes)
			p.want(c.want...)
		})
	}
}

func TestEngines(t *testing.T) {
	p := newProc(t)
	p.addContainer(11, "moby", "containerd.service", volume)
	p.addContainer(13, "moby", "containerd.service", strings.Replace(volume, "rw", "ro", 1))
	p.addContainer(15, "default", "containerd.service", volume)
	p.addContainer(17, "k8s.io", "k3s-agent.service", volume)
	p.want(Use{Engine: Docker, Unit: "docker.service", Writes: true},
		Use{Engine: Containerd, Unit: "containerd.service", Writes: true},
		Use{Engine: Kubernetes, Unit: "k3s-agent.service", Writes: true})

	p = newProc(t)
	p.add(3, 1, "kubelet", "/system.slice/kubelet.service", hostTable)
	p.addContainer(11, "k8s.io", "containerd.service", volume)
	p.want(Use{Engine: Kubernetes, Unit: "kubelet.service", Writes: true})

	p = newProc(t)
	p.add(2, 1, "dockerd", "/user.slice/user-1000.slice/user@1000.service/app.slice/docker.service", hostTable)
	p.addContainer(11, "moby", "containerd.service", volume)
	p.want(Use{Engine: Docker, Writes: true})
}

func TestDataRoot(t *testing.T) {
	p := newProc(t)
	expect.NoError(t, os.Symlink(dir+"2/metadata.db", p.root+"/2/fd/3"))
	p.want()
	expect.NoError(t, os.Symlink(dir+"/docker/volumes/metadata.db", p.root+"/2/fd/4"))
	p.want(Use{Engine: Docker, Unit: "docker.service", Writes: true})
}

func TestOtherProcessesAreNoUsers(t *testing.T) {
	p := newProc(t)
	p.add(3, 1, "private-tmp", "/system.slice/private-tmp.service", strings.ReplaceAll(hostTable, "shared:", "master:"))
	expect.NoError(t, os.Symlink(dir+"/file", p.root+"/3/fd/3"))
	expect.NoError(t, os.Mkdir(p.root+"/4", 0o755)) // it is hidden, or has ended
	p.want()
}

func TestDockerHasSeveralNamespaces(t *testing.T) {
	for _, namespace := range []string{"moby-100000.100000", "plugins.moby"} {
		p := newProc(t)
		p.addContainer(11, namespace, "containerd.service", volume)
		p.want(Use{Engine: Docker, Unit: "docker.service", Writes: true})
	}
	p := newProc(t)
	p.addContainer(11, "moby-dick", "containerd.service", volume)
	p.want(Use{Engine: Containerd, Unit: "containerd.service", Writes: true})
}

// The snap's dockerd runs a containerd of its own.
func TestDockersOwnContainerdIsDocker(t *testing.T) {
	p := newProc(t)
	p.add(10, 2, "containerd", "/system.slice/docker.service", hostTable)
	expect.NoError(t, os.Symlink(dir+"/docker/containerd/meta.db", p.root+"/10/fd/3"))
	p.want(Use{Engine: Docker, Unit: "docker.service", Writes: true})
}

func TestChildrenOfConmon(t *testing.T) {
	const scope = "/machine.slice/libpod-conmon-abc.scope"
	for name, c := range map[string]struct {
		arguments, group string
		want             []Use
	}{
		"podman run":  {"-n db", scope, []Use{{Engine: Podman, Writes: true}}},
		"podman exec": {"-n db -e --exec-attach --exec-process-spec /spec", scope, nil},
		"its API":     {"-n db", "/system.slice/podman.service", []Use{{Engine: Podman, Writes: true}}},
		"a service":   {"-n db", "/system.slice/db.service", []Use{{Engine: Podman, Unit: "db.service", Writes: true}}},
		"Quadlet":     {"-n db", "/system.slice/db.service/runtime", []Use{{Engine: Podman, Unit: "db.service", Writes: true}}},
		"CRI-O": {"-n k8s_db_db_default", "/system.slice/crio-conmon-abc.scope",
			[]Use{{Engine: Kubernetes, Unit: "kubelet.service", Writes: true}}},
	} {
		t.Run(name, func(t *testing.T) {
			p := newProc(t)
			p.add(3, 1, "kubelet", "/system.slice/kubelet.service", hostTable)
			p.add(10, 1, "conmon "+c.arguments, c.group, hostTable)
			p.add(11, 10, "postgres", "/machine.slice/libpod-abc.scope", rootFS+volume)
			p.want(c.want...)
		})
	}
}

func TestEnginesWithoutAServiceStayApart(t *testing.T) {
	p := newProc(t)
	p.add(2, 1, "dockerd", "/user.slice/docker.service", hostTable)
	p.addContainer(11, "moby", "containerd.service", volume)
	p.add(12, 1, "conmon", "/machine.slice/libpod-conmon-abc.scope", hostTable)
	p.add(13, 12, "postgres", "/machine.slice/libpod-abc.scope", rootFS+volume)
	p.want(Use{Engine: Docker, Writes: true}, Use{Engine: Podman, Writes: true})
}
