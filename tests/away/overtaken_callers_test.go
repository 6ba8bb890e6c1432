package away

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"dfs/internal/vocab/lockstate"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// The callers of a mount in a container have no pid there.
func TestOvertakenProgramOutsideTheMountsNamespace(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.Containers, machine.Program("python3"), machine.Program("unshare"))
	s := startPair(t, "service", "home")
	s.laptop.Unmount()
	wrapper := filepath.Join(t.TempDir(), "dfs")
	must(t, os.WriteFile(wrapper, fmt.Appendf(nil, "#!/bin/sh\nexec unshare --pid --kill-child %s \"$@\"\n", harness.Binary(t)), 0o755))
	s.UseBinary(wrapper)
	s.laptop.Start()
	s.UseBinary(harness.Binary(t))
	s.writeSynced(s.desktop, "service/data", "first")
	must(t, os.Chmod(s.desktop.Path("home"), 0o777))
	service := startPython(t, s.laptop.Path("service"), "python3")
	service.succeeds(`update("data", "old")`)
	other := startPython(t, s.laptop.Path("home"), "python3")
	other.succeeds(`os.setuid(1000); save("notes", "first")`)

	s.overtake(func() {})
	service.succeeds(`update("data", "old")`)
	s.overtake(func() { s.writeSynced(s.desktop, "service/data", "new") })
	service.isRefused(`forked(lambda: update("data", "old"))`)
	expect.Content(t, s.desktop.Path("service/data"), "new")
	other.succeeds(`save("notes", "second")`)
	expect.Contains(t, s.awaitRefused("a program that the mount cannot see"), "mount again")
}

// The kernel's thread of a loop device stands for those of nfsd, and a copy of Python for smbd.
func TestOneContestedFileStopsOneDescriptorOfAServer(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.LoopDevices, machine.Program("/usr/bin/python3"))
	s := startPair(t, "share")
	for _, name := range []string{"contested.doc", "other.doc", "contested.img", "other.img", "mapped"} {
		s.writeSynced(s.desktop, "share/"+name, strings.Repeat("f", 1<<16))
	}
	smbd := filepath.Join(t.TempDir(), "smbd")
	must(t, os.Symlink("/usr/bin/python3", smbd))
	server := startPython(t, s.laptop.Path("share"), smbd)
	server.succeeds(`doc = os.open("contested.doc", os.O_RDWR); os.pwrite(doc, b"old", 0); update("other.doc", "old")`)
	mapper := startPython(t, s.laptop.Path("share"), "/usr/bin/python3")
	mapper.succeeds(`pages = mmap.mmap(os.open("mapped", os.O_RDWR), 0); pages[:3] = b"old"; pages.flush()`)
	writeImage := map[string]func() error{}
	for _, name := range []string{"contested.img", "other.img"} {
		device := strings.TrimSpace(run(t, "losetup", "--find", "--show", s.laptop.Path("share", name)))
		t.Cleanup(func() { run(t, "losetup", "--detach", device) })
		writeImage[name] = func() error {
			return exec.Command("dd", "if=/dev/zero", "of="+device, "bs=4096", "count=1", "oflag=direct", "conv=fsync").Run()
		}
		must(t, writeImage[name]())
	}

	s.overtake(func() {
		for _, name := range []string{"contested.doc", "contested.img", "mapped"} {
			s.writeSynced(s.desktop, "share/"+name, strings.Repeat("n", 1<<16))
		}
	})
	server.isRefused(`os.pwrite(doc, b"old", 0)`)
	server.succeeds(`update("other.doc", "again"); forked(lambda: save("other.doc", "again"))`)
	mapper.isRefused(`pages[:3] = b"old"; pages.flush()`)
	if writeImage["contested.img"]() == nil {
		t.Error("the loop device has written")
	}
	must(t, writeImage["other.img"]())
	for _, name := range []string{"contested.doc", "contested.img", "mapped"} {
		expect.Content(t, s.desktop.Path("share", name), strings.Repeat("n", 1<<16))
	}
	s.awaitRefused("a descriptor of smbd", "a descriptor of kworker", "python3 (pid")
	server.succeeds(`os.close(doc); update("contested.doc", "reopened")`)
}

// A thin mount's locks are lost with its node's process, and with that node's session.
func TestOvertakenJobOnAThinMount(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.Program("flock"))
	s := startPair(t)
	thin := s.Mount("-o", "via")
	for name, loseLocks := range map[string]func(){
		"restart": func() {
			s.Nodes[0].Kill()
			s.Nodes[0].Start()
			s.WaitReady()
		},
		"eviction": func() {
			for _, session := range testcluster.Query[[]lockstate.Session](t, s.Cluster, "session", "ls") {
				if session.MountPoint == "" {
					s.Run("session", "evict", fmt.Sprint(session.ID))
				}
			}
		},
	} {
		job, bystander := startBash(t, thin.Dir, "bash"), startBash(t, thin.Dir, "bash")
		job.succeeds("exec 9>lock; flock 9; echo old >" + name)
		loseLocks()
		run(t, "flock", s.desktop.Path("lock"), "sh", "-c", "echo new >"+s.desktop.Path(name))
		job.isRefused("sh -c 'echo old >" + name + "'")
		job.isRefused("rm " + name)
		expect.Content(t, s.desktop.Path(name), "new\n")
		bystander.succeeds("echo text >other")
		job.isRefused("exec 9>&-") // the close reports the lost lock
		job.succeeds("rm " + name)
	}
	expect.Contains(t, expect.ReadFile(t, thin.Log), "refuses writes by bash (pid")
}
