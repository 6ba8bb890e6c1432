package accounts

import (
	"testing"

	"dfs/fs/fsimage"
	"dfs/internal/auth/account"
	"dfs/internal/auth/pki"
	"dfs/internal/wire/accountpb"
	"dfs/tests/support/expect"
)

func TestOpenTopsHaveNoNamesForARoleWithoutFiles(t *testing.T) {
	l := newLeader(t)
	expect.Value(l.add(&accountpb.AddRequest{Id: "1", Name: "anna"}))
	l.mkdir(account.Root, "divorce", folder{mode: 0o755})
	l.must(l.files.SyncMount(t.Context()))
	image := fsimage.OfStore(l.disk.Open().Read, nil, 0)
	for role, want := range map[pki.Role]string{
		pki.RoleNode: "divorce", pki.RoleAdmin: "divorce", pki.RoleMount: "divorce", pki.RoleMonitor: "", pki.RoleStorage: "",
	} {
		if tops := OpenTops(l.as(role, "caller"), l, image); len(tops) != 1 || string(tops[0].GetName()) != want {
			t.Errorf("the role %v gets %v, want one with the name %q", role, tops, want)
		}
	}
}
