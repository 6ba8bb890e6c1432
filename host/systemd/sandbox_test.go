package systemd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func machineWith(deadPath, networkMount string) machine {
	return machine{
		works:          func(path string) bool { return path != deadPath },
		isNetworkMount: func(unit string) bool { return unit == networkMount },
	}
}

func TestDeadPathIsSuspendedUntilItWorks(t *testing.T) {
	for name, path := range map[string]string{"disk-1.conf": "/srv/disk1", "backup-1.conf": "/home/a 100%"} {
		file := filepath.Join(t.TempDir(), name)
		original := diskDropInText(path) + "Nice=5\n"
		if err := os.WriteFile(file, []byte(original), 0o644); err != nil {
			t.Fatal(err)
		}
		for i, step := range []struct{ dead, changes bool }{
			{}, {dead: true, changes: true}, {dead: true}, {changes: true},
		} {
			m := machineWith("/srv/other", "")
			if step.dead {
				m = machineWith(path, "")
			}
			if changed, err := m.refreshAll(filepath.Dir(file)); err != nil || changed != step.changes {
				t.Fatalf("%s, step %d: changed %v, error %v", path, i, changed, err)
			}
			want := original
			if step.dead {
				want = strings.Replace(original, "[Service]\n", "[Service]\n"+suspendedMark, 1)
			}
			if got, err := os.ReadFile(file); string(got) != want {
				t.Errorf("%s, step %d: error %v, text:\n%s", path, i, err, got)
			}
		}
	}
}

func TestNodeFollowsNoNetworkMount(t *testing.T) {
	got := machineWith("", "mnt-nas.mount").fit(diskDropInText("/mnt/nas/inner"))
	if !strings.Contains(got, "\nAfter=mnt.mount\n") {
		t.Errorf("the drop-in is:\n%s", got)
	}
}

func TestProbeIgnoresOnlyAbsence(t *testing.T) {
	if err := probe(filepath.Join(t.TempDir(), "absent")); err != nil {
		t.Error(err)
	}
	if probe("/dev/null/below") == nil {
		t.Error("ENOTDIR is ignored")
	}
}
