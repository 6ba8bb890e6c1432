package quota

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"dfs/admin"
	"dfs/internal/net/cluster"
	"dfs/internal/vocab/quota"
	"dfs/node/maintenance"
	"dfs/posixclient"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
	"dfs/wal"
)

func TestQuotasSurvive(t *testing.T) {
	tier.Long(t)
	single := testcluster.Options{Nodes: 1, Plain: true, NoPool: true}
	s := newSite(t, single)
	chain, repository := filepath.Join(s.Dir, "chain"), filepath.Join(s.Dir, "repository")
	s.Run("backup", "init", repository)
	for _, dir := range []string{"/q/in", "/q"} {
		s.want(nil, write(s.m, dir+"/file", mib))
		s.want(nil, os.Chmod(s.m.Path(dir), 0o777))
		s.limit(dir, "--size", "3M", "--files", "10")
		s.exact(dir)
		testcluster.AddToChain(t, s.Try, chain)
		s.Run("backup", repository)
	}
	want := s.counted()
	s.damageLedger(want)
	s.dfs(1, "quota: .*is charged.*", "fsck")
	s.dfs(0, "by -7 blocks.*agree", "fsck", "--repair")
	s.enforces(want)
	for backup, opt := range map[string]testcluster.Options{chain: single, repository: {Plain: true, Copies: 2}} {
		s.Cluster = testcluster.Start(t, opt)
		if backup == chain {
			s.Run("quota", "set", "/", "--size", "1M") // the restore replaces it
		}
		s.Run("restore", backup)
		s.enforces(want)
	}
}

func (s site) damageLedger(list []admin.Quota) {
	cl, err := cluster.Dial(strings.Split(s.Addresses(), ","), cluster.Options{})
	s.want(nil, err)
	defer cl.Close()
	session, err := maintenance.Open(s.t.Context(), cl, "damage", nil)
	s.want(nil, err)
	defer session.Close()
	var events quota.Events
	events.Charge(list[0].Inode, quota.Amount{Blocks: 7, Files: -1})
	events.Declare(list[1].Inode, quota.Label{})
	var op wal.Op
	op.Sections.Append(wal.SectionQuota, events)
	_, err = session.Log.Commit(&op)
	s.want(nil, err)
	s.want(nil, session.Log.Flush(s.t.Context(), 0))
}

func (s site) enforces(want []admin.Quota) {
	s.t.Helper()
	if got := s.counted(); !slices.Equal(got, want) {
		s.t.Fatalf("got %+v, want %+v", got, want)
	}
	c, err := posixclient.Dial(s.t.Context(), strings.Split(s.Addresses(), ","), posixclient.Options{})
	s.want(nil, err)
	defer func() { _ = c.Close() }()
	if u, err := c.StatFSAt("/q/in/file"); err != nil || u.Total != 3*mib || u.Free != u.Total-want[0].UsedBytes {
		s.t.Errorf("StatFSAt: %+v, %v", u, err)
	}
	s.want(syscall.EDQUOT, c.WriteFile("/q/in/more", make([]byte, mib), 0o644))
	s.Check()
}
