package wizard

import (
	"os"
	"path/filepath"
	"testing"

	"dfs/cmd/dfs/cli/wizard/volume"
	"dfs/internal/space/diskspace"
	"dfs/tests/support/expect"
	"dfs/tests/support/smalldisk"
)

func TestAStarMatchesNoDirectoryOfDFSBesideOtherFiles(t *testing.T) {
	w := &wizard{machine: new(machine)}
	var disks []string
	for range 4 {
		disk := smalldisk.New(t, "1m")
		expect.WriteFile(t, disk+"/film", "")
		w.volumes = append(w.volumes, &volume.Volume{ID: expect.Value(diskspace.ID(disk)), Point: disk, Type: "ext4", Drives: []string{disk}})
		disks = append(disks, disk)
	}
	expect.NoError(t, w.takeStore(disks[0]))
	expect.NoError(t, w.takeDisks(disks[1:3]))
	for _, dir := range append(w.Node.Disks, w.Node.Data, expect.Value(w.backupDir(disks[3]))) {
		expect.Match(t, `^\.dfs-`, filepath.Base(dir))
	}
	expect.NoError(t, os.Remove(disks[3]+"/film"))
	expect.Match(t, "/dfs-backup$", expect.Value(w.backupDir(disks[3])))
}
