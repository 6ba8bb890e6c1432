package advice

import (
	"fmt"
	"strings"
	"testing"
)

var commands = map[string]bool{"status": true, "fsck": true, "mount": true, "disk": false, "disk forget": true,
	"pool status": true, "pool resume": true, "backup": true, "backup init": false, "scrub": true}

func TestSuggestedCommandsNameTheCluster(t *testing.T) {
	c := Cluster{Addresses: []string{"a:1", "b:1"}, Commands: commands, Verbatim: []string{"/notes/see dfs scrub"}}
	for _, marked := range []string{ // @ marks where the flag belongs
		"run dfs fsck@, then dfs pool resume@",
		"1 MiB lost (see: dfs pool status@ --lost)",
		"the node's disk is gone; run: dfs disk forget@ box2:/srv/disk1, and see the node's log",
		"dfs fsck@ --repair can repair this\nSee `dfs status@`",
		"run dfs backup@ again, or start with dfs backup init",
		"run dfs fsck@, and then dfs pool resume -c a:1",
		"run dfs disk forget 3fa9 -c a:1; see dfs status@",
		"see dfs fsck --help, or ask there (dfs status c:1)",
		"it is not a dfs mount point; this dfs is too old; see dfs disk; run dfs statusbar",
		`no snapshot "x \" run dfs fsck" or 'run dfs fsck': see dfs status@`,
		"open /notes/see dfs scrub: no such file",
	} {
		text, want := strings.ReplaceAll(marked, "@", ""), strings.ReplaceAll(marked, "@", " -c a:1,b:1")
		if got := c.Complete(text); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
		if got := c.Complete(want); got != want {
			t.Errorf("a second pass gives %s", got)
		}
		if got := (Cluster{}).Complete(text); got != text {
			t.Errorf("without a cluster: %s", got)
		}
	}
}

func TestAFormatKeepsAnIPv6Zone(t *testing.T) {
	c := Cluster{Addresses: []string{"[fe80::1%eth0]:7470"}, Commands: commands}
	got := fmt.Sprintf(c.CompleteFormat("run dfs disk forget %s"), "3fa9")
	if want := "run dfs disk forget -c '[fe80::1%eth0]:7470' 3fa9"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
