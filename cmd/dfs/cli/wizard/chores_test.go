package wizard

import (
	"strings"
	"testing"

	"dfs/cmd/dfs/cli/wizard/volume"
	"dfs/internal/space/diskspace"
	"dfs/tests/support/expect"
)

func TestALockedDiskGetsOneLineForCrypttab(t *testing.T) {
	v := &volume.Volume{ID: expect.Value(diskspace.ID("/")), Locked: []volume.Crypt{{Name: "secret", UUID: "1111"}}}
	w := &wizard{machine: &machine{volumes: []*volume.Volume{v}}}
	chores := strings.Join(w.crypttabChores([]string{"/no/store", "/no/pool"}), "\n")
	expect.Match(t, `^[^\n]*/etc/crypttab[^\n]*\n  secret UUID=1111 KEYFILE luks,nofail$`, chores)
}

func TestOnlyTheStoreMustNotHaveAnIdleTimeout(t *testing.T) {
	v := &volume.Volume{ID: expect.Value(diskspace.ID("/")),
		Mounts: []volume.Mount{{Point: "/no/idle", HasIdleTimeout: true}, {Point: "/no/steady"}}}
	for store, want := range map[string]bool{"/no/idle/dfs": true, "/no/steady": false} {
		w := &wizard{machine: &machine{volumes: []*volume.Volume{v}}}
		w.Node.Data = store
		w.Backup = "/no/idle/dfs-backup"
		p := new(plan)
		w.listChores(p)
		if got := strings.Contains(strings.Join(p.chores, ""), "remove x-systemd.idle-timeout from the line for /no/idle "); got != want {
			t.Errorf("with the store in %s, the chores are %q", store, p.chores)
		}
	}
}
