package target

import (
	"testing"

	"dfs/internal/base/hostfile/mountinfo"
	"dfs/internal/client/backupjob"
)

func TestOnlyTheShareOfAnotherMachineLeavesTheBox(t *testing.T) {
	for _, c := range []struct {
		kind, source string
		leaves       bool
	}{
		{"nfs4", "192.0.2.9:/export", true},
		{"nfs4", "[2001:db8::9]:/export", true},
		{"cifs", "//192.0.2.9/me@home", true},
		{"fuse.sshfs", "ann@192.0.2.9:backups", true},
		{"nfs", "127.0.0.1:/export", false},
		{"nfs", "[::1]:/export", false},
		{"cifs", "//localhost/backups", false},
		{"fuse.sshfs", "ann@localhost:", false},
		{"virtiofs", "backups", false},
		{"ext4", "/dev/sdb1", false},
	} {
		job := backupjob.Job{Place: locateMount(t.Context(), mountinfo.Mount{Type: c.kind, Source: c.source}),
			Target: "/mnt/nas/dfs"}
		if job.LeavesBox() != c.leaves {
			t.Errorf("%s of type %s: %+v", c.source, c.kind, job.Place)
		}
	}
}
