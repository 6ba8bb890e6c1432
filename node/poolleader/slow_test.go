package poolleader_test

import (
	"fmt"
	"regexp"
	"testing"
	"time"

	"dfs/admin"
	"dfs/blockstore"
	"dfs/internal/base/version"
	"dfs/internal/wire/poolpb"
	"dfs/pool/report"
	"dfs/tests/support/pooltest"
	"dfs/tests/support/simdisk"
	"dfs/tests/support/tier"
)

var crawling = pooltest.Speed{BytesPerSecond: mib}

func (s *site) awaitSlow(node string, slow bool) report.Pool {
	s.t.Helper()
	return s.await(fmt.Sprint(node, " slow: ", slow), func(p report.Pool) bool { return diskOf(p, node).Slow == slow })
}

func TestFollowingTheAdviceOnASlowDisk(t *testing.T) {
	tier.Slow(t)
	run(t, []int{256, 256, 256}, func(s *site, _ map[string]*simdisk.Disk) {
		s.drives["c"].Set(crawling)
		s.must(s.write("film", 24*mib))
		s.awaitSlow("c", true)
		held := diskOf(s.idle(), "c").UsedBytes
		client, err := admin.Dial(s.t.Context(), []string{"a:1"}, admin.Options{Dial: s.dial})
		s.must(err)
		defer client.Close()
		status, err := client.Status(s.t.Context())
		s.must(err)
		command := regexp.MustCompile(`dfs disk drain (\w+)`).FindStringSubmatch(fmt.Sprint(status.Warnings))
		if command == nil {
			s.t.Fatalf("status warns of %+v", status.Warnings)
		}
		_, err = client.DrainDisk(s.t.Context(), command[1], false)
		s.must(err)
		p := s.awaitDisk("c", report.Drained)
		if pulled := diskOf(p, "a").PulledBytes + diskOf(p, "b").PulledBytes; pulled > held*13/10 {
			s.t.Errorf("%d bytes were pulled for %d", pulled, held)
		}
	})
}

func TestWritersLeaveASlowDiskUntilItRecovers(t *testing.T) {
	run(t, []int{256, 256, 256}, func(s *site, _ map[string]*simdisk.Disk) {
		empty := s.idle()
		s.drives["c"].Set(crawling)
		began := time.Now()
		s.must(s.write("first", 24*mib))
		s.must(s.files.SyncAll(s.t.Context()))
		if took := time.Since(began); took > 1400*time.Millisecond { // virtual; after 1.5 s the data would go to the log
			s.t.Errorf("the write has waited for %v", took)
		}
		s.awaitSlow("c", true)
		before := diskOf(s.idle(), "c")
		s.must(s.write("second", 8*mib))
		p := s.idle()
		if c := diskOf(p, "c"); c.State != report.OK || c.WriteBytesPerSecond == 0 || c.UsedBytes > before.UsedBytes {
			s.t.Errorf("the slow disk has gone from %+v to %+v", before, c)
		}
		if size, want := p.UsedBytes+p.AvailableBytes, empty.AvailableBytes; size < want-mib || size > want {
			s.t.Errorf("the pool's size has gone from %d to %d", want, size)
		}

		s.drives["c"].Set(pooltest.Speed{})
		s.awaitSlow("c", false)
		s.must(s.write("third", 16*mib))
		if c := diskOf(s.idle(), "c"); c.UsedBytes < diskOf(p, "c").UsedBytes+4*mib {
			s.t.Errorf("the disk gets no data after its recovery: %+v", c)
		}
		s.verify()
	})
}

func TestASlowDiskTakesTheCopiesThatHaveNoOtherPlace(t *testing.T) {
	run(t, []int{64, 64}, func(s *site, _ map[string]*simdisk.Disk) {
		s.drives["b"].Set(crawling)
		s.must(s.write("file", 4*mib))
		s.awaitSlow("b", true)
		s.must(s.write("later", 2*mib))
		s.await("all data on both disks", func(p report.Pool) bool {
			return p.UsedBytes == 6*mib && diskOf(p, "b").UsedBytes >= 6*mib && p.Safety.DegradedSegments == 0
		})
		s.verify()
	})
}

func TestTheLeaderSendsItsTime(t *testing.T) {
	run(t, []int{8, 8}, func(s *site, _ map[string]*simdisk.Disk) {
		conn, err := s.client.Conn(s.leader() + ":1")
		s.must(err)
		reply, err := poolpb.NewPoolClient(conn).Report(s.t.Context(),
			&poolpb.ReportRequest{Node: "s", Address: "s:1", Version: version.Current(), Features: uint64(blockstore.FeaturePool)})
		s.must(err)
		if sent := time.Unix(0, reply.UnixNanos); time.Since(sent).Abs() > time.Second {
			s.t.Errorf("the leader has sent %v at %v", sent, time.Now())
		}
	})
}
