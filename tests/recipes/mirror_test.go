package recipes

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

const fstabGenerator = "/lib/systemd/system-generators/systemd-fstab-generator"

// fromDisksGuide returns the first group of a pattern's match in the manual.
func fromDisksGuide(t *testing.T, pattern string) string {
	match := regexp.MustCompile(pattern).FindStringSubmatch(read(t, "../../docs/guides/disks.md"))
	if match == nil {
		t.Fatalf("the guide lacks %s", pattern)
	}
	return match[1]
}

func bindLine(t *testing.T) string {
	return fromDisksGuide(t, `echo '(.* bind,.*)' >>/etc/fstab`) + "\n"
}

func TestSystemdMountsTheMirrorBeforeTheNodesDirectory(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.Program(fstabGenerator))
	units, table := t.TempDir(), filepath.Join(t.TempDir(), "fstab")
	mirrorLine := strings.Replace(fromDisksGuide(t, "`(tank /srv/disk1 zfs .*?)`"), "disk1", "mirror", 1)
	write(t, table, mirrorLine+"\n"+bindLine(t))
	testcluster.RunProgram(t, "env", "SYSTEMD_FSTAB="+table, fstabGenerator, units, units, units)
	for unit, first := range map[string]string{
		"srv-mirror.mount": "zfs-import.target", "var-lib-dfs-node.mount": "srv-mirror.mount",
	} {
		expect.Contains(t, read(t, filepath.Join(units, unit)), "\nAfter="+first+"\n", "\nRequires="+first+"\n")
	}
}

func TestTheAdviceForALateMirrorMountsIt(t *testing.T) {
	tier.Long(t)
	const data = "/var/lib/dfs/node"
	binary, mirror, config := harness.Binary(t), t.TempDir(), t.TempDir()
	mkdir(t, mirror+"/.dfs-store")
	write(t, mirror+"/.dfs-store/node.json", "")
	write(t, config+"/dfs.yaml", "cluster: [127.0.0.1:1]\nserver:\n  id: a\n  data: "+data+"\n")
	write(t, config+"/fstab", mirror+" /srv/mirror none bind 0 0\n"+bindLine(t))
	must(t, syscall.Mount(config+"/fstab", "/etc/fstab", "", syscall.MS_BIND, ""))
	defer func() { must(t, syscall.Unmount("/etc/fstab", 0)) }()
	commands := map[string][]string{
		"node":   {"server", "--id", "a", "--data", data, "--join", "127.0.0.1:1"},
		"doctor": {"doctor", "--config", config},
	}
	for boot, script := range map[string]string{
		"nothing is mounted":        "true",
		"only the bind mount":       "mount " + data,
		"the bind mount came first": "mount " + data + " && mount /srv/mirror",
	} {
		for name, args := range commands {
			t.Run(boot+"/"+name, func(t *testing.T) {
				cover(t, "/srv", "/var/lib", "/run")
				for _, dir := range []string{"/srv", "/var/lib", "/run"} {
					defer func() { must(t, syscall.Unmount(dir, syscall.MNT_DETACH)) }()
				}
				mkdir(t, data)
				mkdir(t, "/srv/mirror/.dfs-store") // systemd makes the source of a bind mount
				testcluster.RunProgram(t, "sh", "-c", script)
				out, _ := exec.Command("timeout", append([]string{"20", binary}, args...)...).CombinedOutput()
				advice := regexp.MustCompile(`run: (u?mount .*)`).FindSubmatch(out)
				if left, _ := os.ReadDir(data); advice == nil || len(left) > 0 || strings.Contains(string(out), "node replace") {
					t.Fatalf("the directory has %v, and the output is:\n%s", left, out)
				}
				testcluster.RunProgram(t, "sh", "-c", string(advice[1])+" && test -e "+data+"/node.json")
			})
		}
	}
}
