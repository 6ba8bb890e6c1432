package node

import (
	"strings"
	"testing"

	"dfs/blockstore"
	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/base/version"
	"dfs/internal/wire/poolpb"
)

func TestANodeReportsOnlyItsOwnDisks(t *testing.T) {
	c := startTLSCluster(t, succeeded(pki.NewCA()), 1)
	storage, member := poolpb.NewPoolClient(c.leader(t, pki.RoleStorage)), poolpb.NewPoolClient(c.leader(t, pki.RoleNode))
	report := func(node string, isStorage bool) *poolpb.ReportRequest {
		return &poolpb.ReportRequest{Node: node, Address: c.addrs[0], Storage: isStorage,
			Version: version.Current(), Features: uint64(blockstore.FeaturePool),
			Disks: []*poolpb.DiskReport{{Id: 1, Path: "/d", Cluster: c.nodes[0].Replica().ClusterID(), FreeBytes: 1 << 30}}}
	}
	old := report("the-storage", true)
	old.Version = "0.8.0"
	if _, err := storage.Report(t.Context(), old); !errors.Is(err, errors.KindTooNew) {
		t.Errorf("the report of release 0.8: %v", err)
	}
	for _, in := range []*poolpb.ReportRequest{report("other", true), report("the-storage", false)} {
		if _, err := storage.Report(t.Context(), in); !errors.Is(err, errors.KindPermission) {
			t.Errorf("%v: got %v, want a refusal", in, err)
		}
	}
	if out, err := storage.Report(t.Context(), report("the-storage", true)); err != nil || len(out.Disks) != 1 {
		t.Fatal(out, err)
	}
	foreign := report("the-node", false)
	foreign.Disks[0].Cluster = "other"
	for want, in := range map[string]*poolpb.ReportRequest{"clone": report("the-node", false),
		"another cluster": foreign} {
		out, err := member.Report(t.Context(), in)
		if err != nil || len(out.Refusals) != 1 || !strings.Contains(out.Refusals[0].Reason, want) {
			t.Errorf("%s: got %v, %v", want, out, err)
		}
	}
}
