package poolleader_test

import (
	"strings"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/wire/poolpb"
	"dfs/pool/report"
	"dfs/tests/support/simdisk"
)

const day = 24 * 3600

func (s *site) narrow(inSeconds uint64) error {
	_, err := s.admin().Narrow(s.t.Context(), &poolpb.NarrowRequest{InSeconds: inSeconds})
	return err
}

// stripeFilm stores one file as 2+1, on the nodes a to c.
func (s *site) stripeFilm() report.Pool {
	_, err := s.arrange(&poolpb.ArrangeRequest{Parity: 1})
	s.must(err)
	s.must(s.write("film", mib))
	return s.hasLayout("2 data + 1 parity")
}

func (s *site) electAnother() {
	next := blockstore.NodeID("d")
	if s.leader() == "d" {
		next = "e"
	}
	s.must(s.nodes[s.leader()].Replica().TransferLeadership(s.t.Context(), next))
}

func TestTheCountdownToNarrowingOutlivesItsLeader(t *testing.T) {
	run(t, []int{30, 30, 30}, func(s *site, _ map[string]*simdisk.Disk) {
		s.stripeFilm()
		s.fails(s.narrow(0), errors.KindInvalid, "nothing to narrow")
		s.stop("a")
		work := s.awaitLoss("a").Work
		if work.NarrowStartsInSeconds/day != 3 || work.HealStartsInSeconds > 0 || work.AwaitDiskBytes != mib {
			s.t.Errorf("while the node is silent: %+v", work)
		}
		s.fails(s.narrow(366*day), errors.KindInvalid, "at most 365 days")
		s.must(s.narrow(14 * day))
		s.electAnother()
		p := s.await("blocked healing", func(p report.Pool) bool { return p.Work.Blocked != "" })
		if p.Work.NarrowStartsInSeconds < 14*day-60 || p.Work.ConvertBytes > 0 {
			s.t.Errorf("under the next leader: %+v", p.Work)
		}
		s.must(s.narrow(10))
		s.hasLayout("2 copies")
		s.verify()
	})
}

func TestAForgottenDiskWaitsAndARemovedNodeDoesNot(t *testing.T) {
	run(t, []int{30, 30, 30}, func(s *site, _ map[string]*simdisk.Disk) {
		ids := s.ids(s.stripeFilm(), "a")
		out, err := s.admin().Drain(s.t.Context(), &poolpb.DrainRequest{Disks: ids, CheckOnly: true})
		s.must(err)
		if len(out.Notes) != 1 || !strings.Contains(out.Notes[0], "1.0 MiB, so all that data is rewritten") {
			s.t.Errorf("a drain would say %q", out.Notes)
		}
		s.stop("a")
		s.awaitLoss("a")
		_, err = s.admin().Forget(s.t.Context(), &poolpb.ForgetRequest{Disks: ids})
		s.must(err)
		time.Sleep(30 * time.Second) // longer than the wait before healing
		p := s.await("blocked healing", func(p report.Pool) bool { return p.Work.Blocked != "" })
		if p.Layouts[0].Name() != "2 data + 0 parity" || p.Work.NarrowStartsInSeconds < 2*day || p.Work.HealSeconds > 0 {
			s.t.Errorf("after the disk was forgotten: %+v", p)
		}
		if strings.Contains(p.Work.Blocked, "node remove") {
			s.t.Errorf("the node is sound, but status says: %s", p.Work.Blocked)
		}
		_, err = s.admin().Forget(s.t.Context(), &poolpb.ForgetRequest{Node: "a"})
		s.must(err)
		s.hasLayout("2 copies")
	})
}

func TestALayoutWithTooFewShardsSaysSo(t *testing.T) {
	run(t, []int{30, 30, 30}, func(s *site, _ map[string]*simdisk.Disk) {
		_, err := s.admin().Forget(s.t.Context(), &poolpb.ForgetRequest{Disks: s.ids(s.stripeFilm(), "a", "b"), AcceptLoss: true})
		s.must(err)
		p := s.await("lost data", func(p report.Pool) bool { return p.Safety.LostBytes > 0 })
		if name := p.Layouts[0].Name(); name != "1 of the 2 shards that a read needs" {
			s.t.Errorf("the layout is called %q", name)
		}
	})
}
