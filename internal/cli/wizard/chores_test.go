package wizard

import (
	"strings"
	"testing"

	"dfs/internal/cli/wizard/volume"
	"dfs/internal/space/diskspace"
	"dfs/internal/testing/expect"
)

func TestALockedDiskGetsOneLineForCrypttab(t *testing.T) {
	v := &volume.Volume{ID: expect.Value(diskspace.ID("/")), Locked: []volume.Crypt{{Name: "secret", UUID: "1111"}}}
	w := &wizard{machine: &machine{volumes: []*volume.Volume{v}}}
	chores := strings.Join(w.crypttabChores([]string{"/no/store", "/no/pool"}), "\n")
	expect.Match(t, `^[^\n]*/etc/crypttab[^\n]*\n  secret UUID=1111 KEYFILE luks,nofail$`, chores)
}
