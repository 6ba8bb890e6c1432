package poolleader_test

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/fscrypt"
	"dfs/internal/base/version"
	"dfs/internal/wire/poolpb"
	"dfs/node/catalog"
	"dfs/node/poolleader"
	"dfs/pool/report"
	"dfs/tests/support/simdisk"
)

type encryption struct {
	recovery     string
	plainMembers error
}

func (e *encryption) Recovery() vault.Recipient          { return vault.Recipient{Public: e.recovery, Made: 7} }
func (e *encryption) CheckMembers(context.Context) error { return e.plainMembers }

// keySite calls a second set of the leader's services, which takes the cluster for encrypted.
type keySite struct {
	*site
	poolleader.Services
	encryption
	log bytes.Buffer
}

func runEncrypted(t *testing.T, test func(*keySite)) {
	run(t, []int{30, 30}, func(s *site, _ map[string]*simdisk.Disk) {
		k := &keySite{site: s, recovery: "age1public"}
		k.Services = poolleader.ServicesOf(s.nodes[s.leader()].Replica(), &k.encryption,
			slog.New(slog.NewTextHandler(&k.log, nil)))
		test(k)
	})
}

func (s *keySite) store(disk uint64, key []byte) error {
	_, err := s.Keys.Store(s.t.Context(), &poolpb.StoreKeyRequest{Disk: disk, Key: key})
	return err
}

func (s *keySite) has(key fscrypt.Key) bool {
	s.t.Helper()
	id := key.ID()
	reply, err := s.Keys.Fetch(s.t.Context(), &poolpb.FetchKeyRequest{KeyId: id[:]})
	if errors.Is(err, errors.KindNotExist) {
		return false
	}
	if s.must(err); !bytes.Equal(reply.Key, key[:]) {
		s.t.Fatal("the leader gives another key")
	}
	return true
}

func (s *keySite) entries() (entries []blockstore.CatalogEntry) {
	s.nodes[s.leader()].Replica().View(func(state *blockstore.State, _ uint64) { entries = state.CatalogList("pool/keys/") })
	return entries
}

// report sends one disk of a storage node, and returns why the leader refuses the disk.
func (s *keySite) report(node string, features blockstore.Features, d *poolpb.DiskReport) (refusal string) {
	s.t.Helper()
	d.Path, d.Cluster = "/d", s.nodes[s.leader()].Replica().ClusterID()
	reply, err := s.Pool.Report(s.t.Context(), &poolpb.ReportRequest{Node: node, Address: node + ":1", Storage: true,
		Version: version.Current(), Features: uint64(features), Disks: []*poolpb.DiskReport{d}})
	if s.must(err); reply.Recovery != s.recovery || reply.RecoveryMade != 7 {
		s.t.Errorf("the reply has the recovery key %q", reply.Recovery)
	}
	for _, r := range reply.Refusals {
		refusal = r.Reason
	}
	return refusal
}

func (s *keySite) status() report.Pool {
	status, _ := s.Overview()
	return status
}

func TestKeysAreStoredOnlyWhereTheyAreSafe(t *testing.T) {
	runEncrypted(t, func(s *keySite) {
		key := fscrypt.NewKey()
		s.plainMembers = errors.New(errors.KindBusy, "convert a first")
		prepared, err := s.Keys.Prepare(s.t.Context(), &poolpb.PrepareKeyRequest{})
		if s.must(err); prepared.Obstacle != "convert a first" || s.store(1, key[:]) == nil {
			s.t.Errorf("with a plain member, the leader stores a key, or prepares %v", prepared)
		}
		s.encryption = encryption{}
		if s.store(1, key[:]) == nil {
			s.t.Error("a cluster without encryption stores a key")
		}
		s.recovery = "age1public"
		_, err = s.Keys.Fetch(s.t.Context(), &poolpb.FetchKeyRequest{KeyId: []byte("short")})
		for _, err := range []error{err, s.store(1, key[:32]), s.store(0, key[:])} {
			if !errors.Is(err, errors.KindInvalid) {
				s.t.Errorf("a malformed request gives %v", err)
			}
		}
		if len(s.entries()) > 0 || s.has(key) {
			s.t.Fatal("a refused key is in the catalog")
		}

		s.must(s.store(1, key[:]))
		id, entry := key.ID(), s.entries()[0]
		checked, err := s.Keys.Fetch(s.t.Context(), &poolpb.FetchKeyRequest{KeyId: id[:], CheckOnly: true})
		if s.must(err); len(checked.Key) > 0 || !s.has(key) || s.has(fscrypt.NewKey()) {
			s.t.Error("the leader gives out the wrong keys")
		}
		shown := s.log.String() + entry.Key
		if strings.Contains(shown, id.String()) || strings.Count(shown, "gave a node the key") != 1 {
			s.t.Errorf("the log and the entry's name: %s", shown)
		}
		s.must(catalog.Commit(s.t.Context(), s.nodes[s.leader()].Replica(), blockstore.CatalogOp{
			Action: blockstore.CatalogPut, Key: entry.Key, Value: []byte("rot"), IfVersion: entry.Version}))
		if s.has(key) {
			s.t.Fatal("a damaged entry counts as a key")
		}
		if s.must(s.store(1, key[:])); !s.has(key) {
			s.t.Error("a damaged entry is not replaced")
		}
	})
}

func TestOnlyTheOldestSpareKeyLeavesTheCatalog(t *testing.T) {
	runEncrypted(t, func(s *keySite) {
		disks := s.ids(s.status(), "a", "b")
		for spare := range uint64(poolleader.SpareKeysMax + 1) {
			disks = append(disks, spare+1)
		}
		var keys []fscrypt.Key
		for _, disk := range disks {
			key := fscrypt.NewKey()
			s.must(s.store(disk, key[:]))
			keys = append(keys, key)
		}
		for i, key := range keys {
			if isOldestSpare := i == 2; s.has(key) == isOldestSpare {
				s.t.Errorf("key %d is in the catalog: %v", i, isOldestSpare)
			}
		}
	})
}

func TestAnEncryptedClusterRefusesOnlyNewPlainDisks(t *testing.T) {
	current := blockstore.AnnouncedFeatures()
	runEncrypted(t, func(s *keySite) {
		for i, c := range []struct {
			node      string
			features  blockstore.Features
			disk      *poolpb.DiskReport
			isRefused bool
		}{
			{node: "new", features: current, disk: &poolpb.DiskReport{Encryption: "plain"}, isRefused: true},
			{node: "encrypted", features: current, disk: &poolpb.DiskReport{Encryption: "encrypted", Recovery: "age1x"}},
			{node: "admitted", features: current, disk: &poolpb.DiskReport{Encryption: "admitted"}},
			{node: "remembered", features: current, disk: &poolpb.DiskReport{Encryption: "plain", Remembered: true}},
			{node: "with data", features: current, disk: &poolpb.DiskReport{Encryption: "plain", UsedBytes: mib}},
		} {
			c.disk.Id = uint64(i + 1)
			if refusal := s.report(c.node, c.features, c.disk); strings.Contains(refusal, "--allow-unencrypted") != c.isRefused {
				s.t.Errorf("%s: the refusal is %q", c.node, refusal)
			}
		}
		if d := diskOf(s.status(), "encrypted"); d.Encryption != report.Encrypted || d.Recovery != "age1x" {
			s.t.Errorf("the status has %+v", d)
		}
		s.recovery = ""
		refusal := s.report("new", current, &poolpb.DiskReport{Id: 1, Encryption: "plain"})
		if d := diskOf(s.status(), "new"); refusal != "" || d.Encryption != "" {
			s.t.Errorf("without encryption, the refusal is %q, and the status has %+v", refusal, d)
		}
	})
}

func TestEnablingNeedsEveryStorageNode(t *testing.T) {
	runEncrypted(t, func(s *keySite) {
		s.recovery = ""
		time.Sleep(10 * time.Second) // the members' disks never report to these services
		check := func(want string) {
			s.t.Helper()
			if err := s.CheckStorageNodes(s.t.Context()); err == nil || !strings.Contains(err.Error(), want) {
				s.t.Errorf("got %v, want %q", err, want)
			}
		}
		s.report("s", blockstore.AnnouncedFeatures()&^blockstore.FeatureEncryption, &poolpb.DiskReport{Id: 1})
		check("node s runs dfs " + version.Current() + ", which has no encryption")
		s.report("s", blockstore.AnnouncedFeatures(), &poolpb.DiskReport{Id: 1})
		s.must(s.CheckStorageNodes(s.t.Context()))
		time.Sleep(10 * time.Second)
		check("node s does not reply, so it may be too old for encryption")
	})
}

func TestALockedDiskIsHealedOnlyAfterHealAfter(t *testing.T) {
	run(t, []int{30, 30}, func(s *site, _ map[string]*simdisk.Disk) {
		s.must(s.write("film", mib))
		id := s.ids(s.idle(), "a")[0]
		s.stop("c")
		s.start("c", newDisk(30*mib))
		s.awaitDisk("c", report.OK)
		s.idle()
		s.stop("a")
		began, cluster := time.Now(), s.nodes["b"].Replica().ClusterID()
		reportLocked := func(node string) *poolpb.ReportResponse {
			conn, err := s.client.Conn(s.leader() + ":1")
			s.must(err)
			reply, _ := poolpb.NewPoolClient(conn).Report(s.t.Context(), &poolpb.ReportRequest{Node: node,
				Address: node + ":1", Version: version.Current(), Features: uint64(blockstore.AnnouncedFeatures()), Disks: []*poolpb.DiskReport{
					{Id: id, Path: "/disk", Cluster: cluster, Health: poolpb.Health_HEALTH_LOCKED}}})
			return reply // nil during an election
		}
		s.await("a locked disk", func(p report.Pool) bool {
			reportLocked("a")
			return diskOf(p, "a").State == report.Locked && diskOf(p, "a").SizeBytes > 0
		})
		if refusals := reportLocked("d").GetRefusals(); len(refusals) != 1 || !strings.Contains(refusals[0].Reason, "clone") {
			s.t.Errorf("the refusals of a locked disk's clone are %v", refusals)
		}
		s.await("the healing", func(p report.Pool) bool {
			reportLocked("a")
			return !p.Settling && p.Safety.DegradedSegments == 0
		})
		if waited := time.Since(began); waited < 19*time.Second {
			s.t.Errorf("the pool has healed after %v", waited)
		}
	})
}

func TestLatestWrapDate(t *testing.T) {
	runEncrypted(t, func(s *keySite) {
		for node, date := range map[string]int64{"x": 8, "y": 9} {
			s.report(node, blockstore.AnnouncedFeatures(), &poolpb.DiskReport{Id: uint64(date), Health: poolpb.Health_HEALTH_OK,
				Encryption: string(report.Encrypted), RecoveryDate: date})
		}
		if got, err := s.LatestWrapDate(s.t.Context()); got != 9 {
			s.t.Errorf("got %d, %v", got, err)
		}
	})
}
