package poolleader_test

import (
	"strings"
	"testing"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/version"
	"dfs/internal/wire/blockpb"
	"dfs/internal/wire/poolpb"
	"dfs/pool/report"
	"dfs/tests/support/simdisk"
)

func (s *site) arrange(in *poolpb.ArrangeRequest) (*poolpb.ArrangeResponse, error) {
	return s.admin().Arrange(s.t.Context(), in)
}

func (s *site) hasParity() (active bool) {
	s.nodes[s.leader()].Replica().View(func(state *blockstore.State, _ uint64) {
		active = state.Features().Has(blockstore.FeatureParity)
	})
	return active
}

func (s *site) fails(err error, kind errors.Kind, text string) {
	s.t.Helper()
	if !errors.Is(err, kind) || !strings.Contains(err.Error(), text) {
		s.t.Errorf("got %v, want %v with %q", err, errors.Of(kind), text)
	}
}

func TestRefusalsAndDryRunsDoNotActivateParity(t *testing.T) {
	run(t, []int{30, 30}, func(s *site, _ map[string]*simdisk.Disk) {
		s.idle()
		for text, in := range map[string]*poolpb.ArrangeRequest{
			"exclude each other": {Parity: 1, Settings: &poolpb.ConfigureRequest{Copies: 2}},
			"is 1 or 2, not 3":   {Parity: 3},
			"or use --parity 1":  {Parity: 2},
		} {
			_, err := s.arrange(in)
			s.fails(err, errors.KindInvalid, text)
		}
		_, err := s.arrange(&poolpb.ArrangeRequest{Parity: 1, Settings: &poolpb.ConfigureRequest{Enable: true}})
		s.fails(err, errors.KindExist, "run dfs pool set --parity 1")
		out, err := s.arrange(&poolpb.ArrangeRequest{Parity: 1, DryRun: true})
		if !strings.Contains(strings.Join(out.GetNotes(), "\n"), "saves space only if 3 or more nodes") {
			s.t.Errorf("the dry run says %v: %v", out, err)
		}
		if p := s.idle(); s.hasParity() || p.Parity != 0 || p.Layouts != nil {
			s.t.Errorf("parity is active: %v, and the status is %+v", s.hasParity(), p)
		}
	})
}

func TestParityAndOlderReleasesExcludeEachOther(t *testing.T) {
	run(t, []int{30, 30, 30}, func(s *site, _ map[string]*simdisk.Disk) {
		s.idle()
		ctx := s.t.Context()
		leader, err := s.client.Conn(s.leader() + ":1")
		s.must(err)
		reportWith := func(features blockstore.Features) error {
			_, err := poolpb.NewPoolClient(leader).Report(ctx, &poolpb.ReportRequest{Node: "box", Address: "box:1",
				Storage: true, Version: version.Current(), Features: uint64(features)})
			return err
		}
		oldBackup := func() (snapshots, changes error) {
			store := blockpb.NewBlockStoreClient(leader)
			_, snapshots = store.Snapshots(ctx, &blockpb.SnapshotsRequest{KnowsPool: true})
			_, changes = store.Changes(ctx, &blockpb.ChangesRequest{KnowsPool: true})
			return snapshots, changes
		}

		s.must(reportWith(blockstore.FeaturePool))
		_, err = s.arrange(&poolpb.ArrangeRequest{Parity: 1})
		s.fails(err, errors.KindBusy, "node box runs dfs "+version.Current()+", which has no parity")
		s.await("the silence of box", func(p report.Pool) bool { return p.Nodes[2].ID == "box" && !p.Nodes[2].Up })
		_, err = s.arrange(&poolpb.ArrangeRequest{Parity: 1})
		s.fails(err, errors.KindBusy, "node box does not reply")
		snapshots, changes := oldBackup()
		s.must(snapshots)
		s.must(changes)

		s.must(reportWith(blockstore.FeaturePool | blockstore.FeatureParity))
		_, err = s.arrange(&poolpb.ArrangeRequest{Parity: 1})
		s.must(err)
		s.fails(reportWith(blockstore.FeaturePool), errors.KindTooNew, "parity: upgrade it")
		snapshots, changes = oldBackup()
		s.fails(snapshots, errors.KindInvalid, "too old for the parity")
		s.fails(changes, errors.KindInvalid, "too old for the parity")
	})
}

// hasLayout checks that an idle pool has all data in one layout.
func (s *site) hasLayout(name string) report.Pool {
	s.t.Helper()
	p := s.idle()
	if len(p.Layouts) != 1 || p.Layouts[0].Name() != name || p.Layouts[0].Bytes != p.UsedBytes {
		s.t.Fatalf("want only %s: %+v", name, p)
	}
	return p
}

func TestTheStatusFollowsTheSettings(t *testing.T) {
	run(t, []int{30, 30, 30, 30}, func(s *site, _ map[string]*simdisk.Disk) {
		s.must(s.write("film", 3*mib))
		before := s.idle()
		forecast, err := s.arrange(&poolpb.ArrangeRequest{Parity: 1})
		s.must(err)
		p := s.hasLayout("3 data + 1 parity")
		size := p.UsedBytes + p.AvailableBytes
		if forecast.ConvertBytes != 3*mib || forecast.SizeBytes < size*95/100 || forecast.SizeBytes > size*105/100 {
			s.t.Errorf("the forecast was %v, and the pool has %d bytes", forecast, size)
		}
		if p.Parity != 1 || p.Copies != 2 || p.Safety != before.Safety || p.SavedBytes/mib != 1 {
			s.t.Errorf("%+v became %+v", before, p)
		}

		_, err = s.arrange(&poolpb.ArrangeRequest{Settings: &poolpb.ConfigureRequest{HealAfterSeconds: 3600}})
		s.must(err)
		if p := s.hasLayout("3 data + 1 parity"); p.Parity != 1 || p.HealAfterSeconds != 3600 {
			s.t.Errorf("after another setting: %+v", p)
		}

		_, err = s.arrange(&poolpb.ArrangeRequest{Parity: 2})
		s.must(err)
		if p := s.hasLayout("2 data + 2 parity"); p.Safety.Survives != 2 {
			s.t.Errorf("with parity 2: %+v", p)
		}

		_, err = s.arrange(&poolpb.ArrangeRequest{Settings: &poolpb.ConfigureRequest{Copies: 2}})
		s.must(err)
		if p := s.idle(); p.Parity != 0 || p.Layouts != nil || p.SavedBytes != 0 || p.Safety != before.Safety {
			s.t.Errorf("with copies again: %+v", p)
		}
		s.verify()
	})
}

// awaitLoss waits until even a new leader counts a stopped node as down.
func (s *site) awaitLoss(node string) report.Pool {
	s.t.Helper()
	return s.await("the loss of "+node, func(p report.Pool) bool { return !p.Settling && diskOf(p, node).State == report.Offline })
}

func TestOneShardIsNotEnough(t *testing.T) {
	run(t, []int{30, 30, 30}, func(s *site, disks map[string]*simdisk.Disk) {
		_, err := s.arrange(&poolpb.ArrangeRequest{Parity: 1, Settings: &poolpb.ConfigureRequest{HealAfterSeconds: 3600}})
		s.must(err)
		s.must(s.write("film", mib))
		s.hasLayout("2 data + 1 parity")
		s.stop("a")
		if p := s.awaitLoss("a"); p.Safety.Survives != 0 || p.Safety.UnreachableBytes != 0 {
			s.t.Errorf("without one node: %+v", p)
		}
		s.verify()
		_, err = s.admin().Forget(s.t.Context(), &poolpb.ForgetRequest{Node: "b"})
		s.fails(err, errors.KindBusy, "--accept-loss")
		s.stop("b")
		if p := s.awaitLoss("b"); p.Safety.UnreachableBytes != mib || p.Safety.LostBytes != 0 {
			s.t.Errorf("without two nodes: %+v", p)
		}
		s.start("a", disks["a"])
		s.awaitDisk("a", report.OK)
		s.verify()
	})
}

func TestTheNotesTellABoxThatIsDownFromOneThatIsLacking(t *testing.T) {
	run(t, []int{30, 30, 30}, func(s *site, _ map[string]*simdisk.Disk) {
		s.idle()
		_, err := s.arrange(&poolpb.ArrangeRequest{Parity: 1})
		s.must(err)
		s.stop("c")
		s.awaitDisk("c", report.Offline)

		const want = "only 2 of the 3 nodes with disks work now, and the pool's size counts only those; " +
			"until 3 work, parity 1 saves no space on new data"
		for _, in := range []*poolpb.ArrangeRequest{{Parity: 1}, {Settings: &poolpb.ConfigureRequest{HealAfterSeconds: 86400}}} {
			out, err := s.arrange(in)
			if got := strings.Join(out.GetNotes(), "\n"); !strings.HasSuffix(got, want) || strings.Contains(got, "or more nodes") {
				s.t.Errorf("%v: the notes are %q (%v), want %q", in, got, err, want)
			}
		}
		_, err = s.arrange(&poolpb.ArrangeRequest{Parity: 2})
		s.fails(err, errors.KindInvalid, "the cluster has 2: bring back the disks that are out of use")
	})
}
