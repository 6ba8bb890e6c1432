package poolleader_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/version"
	"dfs/internal/wire/poolpb"
	"dfs/node"
	"dfs/pool/report"
	"dfs/tests/support/pooltest"
	"dfs/tests/support/simdisk"
)

// boxes is a site of the members a to c. Its pool begins with parity 1 across the disks of a.
type boxes struct {
	*site
	disks    map[string]simdisk.Mounts
	forecast *poolpb.ArrangeResponse
}

func toBoxes() *poolpb.ArrangeRequest {
	return &poolpb.ArrangeRequest{Across: poolpb.Across_ACROSS_BOXES}
}

func toDisksOf(node string) *poolpb.ArrangeRequest {
	return &poolpb.ArrangeRequest{Across: poolpb.Across_ACROSS_DISKS, On: node}
}

func runOnOneBox(t *testing.T, diskMiB []int, test func(*boxes)) {
	synctest.Test(t, func(t *testing.T) {
		s := &boxes{disks: map[string]simdisk.Mounts{}, site: &site{t: t, dir: t.TempDir(), nodes: map[string]*node.Node{},
			stores: map[string]*simdisk.Disk{}, founders: map[blockstore.NodeID]string{"a": "a:1", "b": "b:1", "c": "c:1"},
			sizes: map[string]int{}, drives: map[string]*pooltest.Drive{}}}
		for _, id := range []string{"a", "b", "c"} {
			s.stores[id], s.disks[id] = newDisk(1<<30), simdisk.Mounts{}
			s.start(id, nil)
		}
		defer time.Sleep(time.Minute) // lets Raft's timers end
		defer s.stop("a", "b", "c")
		s.dialClient()
		defer func() { s.client.Close() }()
		s.leader()
		s.addDisks("a", diskMiB...)
		s.forecast = s.set(&poolpb.ArrangeRequest{Parity: 1, Across: poolpb.Across_ACROSS_DISKS,
			Settings: &poolpb.ConfigureRequest{Enable: true}})
		s.files = s.mount()
		defer func() { s.must(s.files.Close(t.Context())) }()
		test(s)
	})
}

// addDisks restarts a node with further disks, whose paths count from /0.
func (s *boxes) addDisks(id string, diskMiB ...int) {
	s.stop(id)
	for _, size := range diskMiB {
		s.disks[id][fmt.Sprint("/", len(s.disks[id]))] = newDisk(size * mib)
	}
	s.startWith(id, s.disks[id])
	hasAll := func(n report.Node) bool { return n.ID == id && n.Up && len(n.Disks) == len(s.disks[id]) }
	s.await("the disks of "+id, func(p report.Pool) bool { return !p.Settling && slices.ContainsFunc(p.Nodes, hasAll) })
}

func (s *boxes) set(in *poolpb.ArrangeRequest) *poolpb.ArrangeResponse {
	s.t.Helper()
	out, err := s.arrange(in)
	s.must(err)
	return out
}

// convertsSoundly follows a conversion to its end. No status on the way may speak of damage.
func (s *boxes) convertsSoundly(layout string) report.Pool {
	s.t.Helper()
	s.await("the conversion", func(p report.Pool) bool {
		lacksShards := slices.ContainsFunc(p.Layouts, func(l report.Layout) bool { return l.Spare < 1 })
		isDamaged := p.Safety != report.Safety{Survives: p.Safety.Survives} || p.Work.HealBytes > 0 || p.Work.Blocked != ""
		if p.SurvivesDisks != 1 || lacksShards || isDamaged {
			s.t.Fatalf("on the way to %s: %+v", layout, p)
		}
		return p.Idle
	})
	return s.hasLayout(layout)
}

func TestFromOneBoxToThreeAndBack(t *testing.T) {
	runOnOneBox(t, []int{20, 20, 20, 20}, func(s *boxes) {
		s.must(s.write("first", 3*mib))
		s.addDisks("b", 40)
		if p := s.convertsSoundly("3 data + 1 parity"); p.Safety.Survives != 0 || !diskOf(p, "b").Waiting {
			s.t.Errorf("on one box: %+v", p)
		}
		if out := s.set(toBoxes()); out.ConvertBytes != 3*mib {
			s.t.Errorf("the forecast is %v", out)
		}
		if p := s.convertsSoundly("2 copies"); p.Safety.Survives != 1 || p.Switching {
			s.t.Errorf("on two boxes: %+v", p)
		}
		s.addDisks("c", 40)
		s.set(&poolpb.ArrangeRequest{Parity: 1})
		s.convertsSoundly("2 data + 1 parity")
		s.set(toDisksOf("a"))
		s.must(s.write("second", mib))
		if p := s.convertsSoundly("3 data + 1 parity"); !diskOf(p, "b").Waiting || !diskOf(p, "c").Waiting {
			s.t.Errorf("on one box again: %+v", p)
		}
		s.verify()
	})
}

func TestAPowerCutAndADeadDiskDuringASwitch(t *testing.T) {
	runOnOneBox(t, []int{20, 20, 20, 20}, func(s *boxes) {
		s.must(s.write("film", 12*mib))
		s.addDisks("b", 40)
		s.idle()
		s.drives["b"].Set(pooltest.Speed{BytesPerSecond: 8 * mib})
		s.set(toBoxes())
		s.await("half a switch", func(p report.Pool) bool { return len(p.Layouts) > 1 && p.Safety.Survives == 0 })
		for _, mounts := range s.disks {
			for _, d := range mounts {
				d.Cut()
			}
		}
		s.stop("a", "b", "c")
		delete(s.disks["a"], "/1")
		for id, mounts := range s.disks {
			for _, d := range mounts {
				d.Lose(simdisk.Torn)
				d.Restore()
			}
			s.startWith(id, mounts)
		}
		if p := s.hasLayout("2 copies"); p.Safety != (report.Safety{Survives: 1}) {
			s.t.Errorf("after the switch: %+v", p)
		}
		s.verify()
	})
}

func TestARefusedSwitchChangesNothing(t *testing.T) {
	runOnOneBox(t, []int{20, 20, 20}, func(s *boxes) {
		s.must(s.write("film", 6*mib))
		s.idle()
		refuses := func(in *poolpb.ArrangeRequest, kind errors.Kind, text string) {
			s.t.Helper()
			before := s.idle()
			_, err := s.arrange(in)
			s.fails(err, kind, text)
			if p := s.idle(); p.Home != before.Home || !slices.Equal(p.Layouts, before.Layouts) {
				s.t.Fatalf("%v has left %+v", in, p)
			}
		}
		refuses(toBoxes(), errors.KindInvalid, "the cluster has 1: run dfs disk add DIR on more nodes")
		refuses(toDisksOf("b"), errors.KindNotExist, "give --on a")
		refuses(&poolpb.ArrangeRequest{On: "a"}, errors.KindInvalid, "needs --across disks")
		refuses(&poolpb.ArrangeRequest{Across: 3}, errors.KindInvalid, "across disks or across boxes")
		s.addDisks("b", 5)
		refuses(toBoxes(), errors.KindNoSpace, "it holds 6.0 MiB")
		refuses(toDisksOf("b"), errors.KindInvalid, "needs 2 working disks, and node b has 1")
		_, err := s.admin().Forget(s.t.Context(), &poolpb.ForgetRequest{Node: "a"})
		s.fails(err, errors.KindBusy, "dfs pool set --across disks --on NODE")

		s.addDisks("b", 20)
		s.set(toBoxes())
		refuses(toDisksOf(""), errors.KindInvalid, "add --on a or --on b")
		refuses(toDisksOf("b"), errors.KindNoSpace, "on node b alone")
		s.addDisks("b", 20)
		s.set(toDisksOf("b"))
		s.idle()
		_, err = s.admin().Forget(s.t.Context(), &poolpb.ForgetRequest{Node: "a"})
		s.must(err)
		s.verify()
	})
}

// The film just fits into the pool's new size. So the size check passes, and only the rehearsal refuses the switch.
func TestASwitchThatWouldStallIsRefused(t *testing.T) {
	runOnOneBox(t, []int{12, 12, 12}, func(s *boxes) {
		s.must(s.write("film", 16*mib))
		s.addDisks("b", 17)
		s.idle()
		_, err := s.arrange(toBoxes())
		s.fails(err, errors.KindNoSpace, "too full to convert")
		if p := s.hasLayout("2 data + 1 parity"); p.Home != "a" || p.Switching {
			s.t.Fatalf("the refusal has left %+v", p)
		}
		s.addDisks("b", 12)
		s.set(toBoxes())
		s.convertsSoundly("2 copies")
		s.verify()
	})
}

func TestOneBoxHoldsWhatWasForecast(t *testing.T) {
	runOnOneBox(t, []int{24, 24, 48, 48}, func(s *boxes) {
		const best = 96 * mib // all disks but the largest
		s.fails(s.write("film", best+8*mib), errors.KindNoSpace, "")
		held := s.await("a full pool", func(p report.Pool) bool { return p.AvailableBytes == 0 }).UsedBytes
		forecast := s.forecast.SizeBytes
		s.t.Logf("the pool holds %d bytes of %d, and the forecast was %d", held, best, forecast)
		if held < best*9/10 || forecast < held*95/100 || forecast > held*105/100 {
			s.t.Fail()
		}
	})
}

// reportBox plays the storage node "box", which has a disk on each of the drives.
func (s *site) reportBox(features blockstore.Features, drives ...string) error {
	leader, err := s.client.Conn(s.leader() + ":1")
	s.must(err)
	in := &poolpb.ReportRequest{Node: "box", Address: "box:1", Storage: true, Version: version.Current(), Features: uint64(features)}
	for i, drive := range drives {
		in.Disks = append(in.Disks, &poolpb.DiskReport{Id: uint64(1 + i), Cluster: s.nodes["a"].Replica().ClusterID(),
			FreeBytes: 30 * mib, Drives: []string{drive}})
	}
	_, err = poolpb.NewPoolClient(leader).Report(s.t.Context(), in)
	return err
}

func TestAHomeNodeAndOlderStorageNodesExcludeEachOther(t *testing.T) {
	run(t, []int{30, 30}, func(s *site, _ map[string]*simdisk.Disk) {
		s.idle()
		reportWith := func(features blockstore.Features) error { return s.reportBox(features, "sda", "sdb") }
		older := blockstore.AnnouncedFeatures() &^ blockstore.FeatureOneBox
		s.must(reportWith(older))
		_, err := s.arrange(toDisksOf("box"))
		s.fails(err, errors.KindBusy, "node box runs dfs "+version.Current()+", which has no one-box: upgrade it")
		s.must(reportWith(blockstore.AnnouncedFeatures()))
		_, err = s.arrange(toDisksOf("box"))
		s.must(err)
		s.fails(reportWith(older), errors.KindTooNew, "one-box: upgrade it")
	})
}

func TestANodeWithTwoDisksOnOneDriveCannotBecomeTheHome(t *testing.T) {
	run(t, []int{30, 30}, func(s *site, _ map[string]*simdisk.Disk) {
		s.idle()
		s.must(s.reportBox(blockstore.AnnouncedFeatures(), "sda", "sda"))
		_, err := s.arrange(toDisksOf("box"))
		s.fails(err, errors.KindInvalid, "are on one drive")
		s.must(s.reportBox(blockstore.AnnouncedFeatures(), "sda", "sdb"))
		_, err = s.arrange(toDisksOf("box"))
		s.must(err)
	})
}

// The data would get a narrow layout now, and be rewritten when the box returns.
func TestNoSwitchBeginsWhileABoxIsDown(t *testing.T) {
	runOnOneBox(t, []int{20, 20, 20}, func(s *boxes) {
		s.addDisks("b", 20)
		s.addDisks("c", 20)
		s.stop("c")
		s.await("the silence of c", func(p report.Pool) bool {
			return !p.Settling && slices.ContainsFunc(p.Nodes, func(n report.Node) bool { return n.ID == "c" && !n.Up })
		})
		_, err := s.arrange(toBoxes())
		s.fails(err, errors.KindBusy, "only 2 of the 3 nodes with disks work now")
		s.addDisks("c")
		s.set(toBoxes())
	})
}
