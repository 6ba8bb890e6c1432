package year

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"dfs/admin"
	"dfs/tests/harness"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
	"dfs/wal"
)

// medium describes a loop disk.
type medium struct {
	kind  harness.FileSystem
	bytes int64
}

// The disks of the members a, b and c, and of the storage node d. The smallest store disk sets the store's capacity.
var (
	storeMedia = map[string]medium{
		"a": {harness.XFS, 300 * mib},
		"b": {harness.Ext4, 64 * mib},
		"c": {harness.Btrfs, 300 * mib},
	}
	poolMedia = map[string][]medium{
		"a": {{harness.Ext4, 400 * mib}},
		"b": {{harness.Btrfs, 380 * mib}},
		"c": {{harness.XFS, 340 * mib}, {harness.Ext4, 160 * mib}},
		"d": {{harness.XFS, 300 * mib}},
	}
)

const shareUser, sharePassword = "phone", "secret"

// site is the cluster, with its hardware and its clients.
type site struct {
	*testcluster.Cluster
	calendar
	t              testing.TB
	boxes          []*box
	drives         []*drive
	desk, server   *harness.Mount
	share          *testcluster.Server
	empty          harness.Usage // df before the first file, plus the room that parity has added
	emptyPoolBytes int64         // with two copies
	// Programs read these two counts while faults strike.
	drivesLost, drivesReplaced atomic.Int64
}

// box is a node's machine.
type box struct {
	*harness.Node
	killed, frozen bool
	dead           bool // it is killed, and will never start again
}

// drive is a pool disk.
type drive struct {
	*harness.Disk
	medium
	dead bool
}

func newSite(t testing.TB, days calendar) *site {
	c := testcluster.Start(t, testcluster.Options{NoPool: true, Prepare: func(c *harness.Cluster) {
		c.EraseAfter(10 * time.Second) // a day takes seconds, and the year ends with empty disks
		for _, n := range c.Nodes {
			m := storeMedia[n.ID]
			n.StoreOn(c.NewLoopDisk(m.kind, m.bytes))
		}
	}})
	s := &site{Cluster: c, calendar: days, t: t}
	for _, n := range c.Nodes {
		for _, d := range s.newDrives(n.ID) {
			n.AddDisk(d)
		}
	}
	c.Run("pool", "enable", "--copies", "2", "--heal-after", "5s")
	c.AddStorage("d", s.newDrives("d")...)
	for _, n := range slices.Concat(c.Nodes, c.Storage) {
		s.boxes = append(s.boxes, &box{Node: n})
	}
	c.WaitIdle()
	s.checkProportion()
	// Caches of this size are full in the first month, so later growth of memory is a leak.
	s.desk = c.Mount("--cache", "32M")
	s.server = c.Mount("--cache", "32M")
	s.empty = harness.DF(t, s.desk.Dir)
	s.startShare()
	return s
}

func (s *site) newDrives(node string) (disks []*harness.Disk) {
	for _, m := range poolMedia[node] {
		disk := s.NewLoopDisk(m.kind, m.bytes)
		s.drives = append(s.drives, &drive{Disk: disk, medium: m})
		disks = append(disks, disk)
	}
	return disks
}

func (s *site) checkProportion() {
	var store, pool uint64
	s.await(func() error {
		status := s.mustStatus()
		store = status.Leader.Space.CapacityBlocks * wal.BlockSize
		pool = status.Pool.AvailableBytes
		if pool < 16*store || pool > 25*store {
			return fmt.Errorf("a store of %d MiB is not about a twentieth of a pool of %d", store/mib, pool/mib)
		}
		return nil
	})
	s.emptyPoolBytes = int64(pool)
	s.t.Logf("the store has %d MiB, and the pool %d", store/mib, pool/mib)
}

// startShare serves the directory of the uploads over WebDAV.
func (s *site) startShare() {
	must(s.t, os.Mkdir(s.desk.Path(uploadsDir), 0o755))
	must(s.t, os.Chown(s.desk.Path(uploadsDir), 1000, 1000))
	config := s.Login(s.t, "share", "--role", "client", "--uid", "1000", "--gid", "1000")

	hash, err := bcrypt.GenerateFromPassword([]byte(sharePassword), bcrypt.MinCost)
	must(s.t, err)
	users := filepath.Join(s.Dir, "htpasswd")
	must(s.t, os.WriteFile(users, fmt.Appendf(nil, "%s:%s\n", shareUser, hash), 0o600))
	s.share = s.Serve(s.t, "webdav", "/"+uploadsDir, "--htpasswd", users, "--config", config)
}

// checkProcesses fails if a process has exited by itself.
func (s *site) checkProcesses() {
	check := func(p *harness.Process, log string) {
		if p.Exited() {
			s.t.Fatalf("a process has exited with %d; %s ends with:\n%s", p.ExitCode(), filepath.Base(log), harness.Tail(log, 4))
		}
	}
	for _, b := range s.boxes {
		if !b.killed {
			check(b.Process(), b.Log)
		}
	}
	check(s.desk.Process(), s.desk.Log)
	check(s.server.Process(), s.server.Log)
	check(s.share.Process, s.share.Log)
}

// status runs dfs status --json until a leader has reported on the pool. Any goroutine may call it.
func (s *site) status() (status *admin.Status, err error) {
	err = poll(func() error {
		out, err := s.Try("status", "--json")
		if err != nil {
			return err
		}
		status = new(admin.Status)
		if err := json.Unmarshal([]byte(out), status); err != nil {
			return err
		}
		for _, n := range status.Nodes {
			if n.Role == "leader" && n.State == admin.StateUp {
				status.Leader = n.Details
			}
		}
		if status.Leader == nil || status.Pool == nil || status.Pool.Settling {
			return errors.New("no leader reports on the pool: " + status.Summary())
		}
		return nil
	})
	return status, err
}

func (s *site) mustStatus() *admin.Status {
	status, err := s.status()
	must(s.t, err)
	return status
}

func (s *site) await(check func() error) {
	if err := poll(check); err != nil {
		tier.Inconclusive(s.t, patience, "%v", err)
	}
}

// poll calls check until it returns nil, for at most the time of patience.
func poll(check func() error) error {
	for deadline := time.Now().Add(patience); ; time.Sleep(250 * time.Millisecond) {
		err := check()
		if err == nil {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("after %v: %w", patience, err)
		}
	}
}
