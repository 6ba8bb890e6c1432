package encryption

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"dfs/internal/auth/vault"
	"dfs/tests/harness"
)

// sizes are those of a box's disks.
type sizes struct{ store, poolDisk string }

var roomy = sizes{store: "1G", poolDisk: "512M"}

// site is a cluster that has begun with the members a, b and c.
type site struct {
	t       *testing.T
	network *harness.Network
	sizes   sizes
	a, b, c *box
	nodes   []*box // the members and storage nodes of the moment
	key     string // the recovery key
	files   string // a directory with what the cluster must hold
}

// newSite makes three boxes with empty disks.
func newSite(t *testing.T, sizes sizes) *site {
	t.Helper()
	s := &site{t: t, network: harness.NewNetwork(t, 1), sizes: sizes, files: t.TempDir()}
	s.a, s.b, s.c = s.newBox("a"), s.newBox("b"), s.newBox("c")
	s.nodes = []*box{s.a, s.b, s.c}
	return s
}

// newBox makes a box with an empty store and an empty pool disk. At the end, its log must have no key.
func (s *site) newBox(name string) *box {
	s.t.Helper()
	b := newBox(s.t, s.network, name)
	b.plugNew(store, s.sizes.store)
	b.plugNew(poolDisk, s.sizes.poolDisk)
	s.t.Cleanup(func() {
		log, _ := os.ReadFile(b.NodeLog()) // the box may have had no node
		if keyForm.Match(log) || bytes.Contains(log, []byte(passphrase)) {
			s.t.Errorf("the log of %s has a key or the passphrase", name)
		}
	})
	return b
}

// found runs dfs init with initFlags, and dfs join with each token that it prints. All also get flags.
func (s *site) found(initFlags, flags string) {
	s.t.Helper()
	out := s.a.run("dfs init "+initFlags+flags, "")
	if strings.Contains(initFlags, "--encrypt") {
		s.key = keyIn(s.t, out)
	}
	tokens := tokenForm.FindAllString(out, -1)
	s.b.run(typed(tokens[0])+"dfs join"+flags, "node b votes")
	s.c.run(typed(tokens[1])+"dfs join"+flags, "node c votes")
}

// newEncryptedSite makes an encrypted cluster with files in its store and in its pool.
func newEncryptedSite(t *testing.T, sizes sizes) *site {
	t.Helper()
	s := newSite(t, sizes)
	s.found("--encrypt", withStore+withDisk)
	s.enablePool()
	s.write("small", randomBytes(1000))
	s.write("large", randomBytes(3<<20))
	s.awaitIdle()
	return s
}

func (s *site) enablePool() {
	s.t.Helper()
	s.a.Await(s.t, "dfs disk ls", `(?s)( ok .*){3}`)
	s.a.run("dfs pool enable --parity 1", "")
}

func (s *site) awaitIdle() {
	s.t.Helper()
	s.nodes[0].run("dfs pool status --wait-idle", "")
}

func randomBytes(n int) []byte {
	content := make([]byte, n)
	_, _ = rand.Read(content) // never fails
	return content
}

// write adds a file that checkFiles will expect.
func (s *site) write(name string, content []byte) {
	s.t.Helper()
	path := filepath.Join(s.files, name)
	must(s.t, os.WriteFile(path, content, 0o600))
	s.nodes[0].run(fmt.Sprintf("dfs cp '%s' dfs:/%s", path, name), "")
}

// checkFiles is slow after a power cut, because it waits for the lease of a session from before. So a story calls it at
// its end.
func (s *site) checkFiles(through *box) {
	s.t.Helper()
	through.run(fmt.Sprintf(`cd '%s' && for f in *; do dfs read /$f | cmp - $f || exit; done`, s.files), "")
}

// checkHealthy waits until all nodes are up, with every disk encrypted and unlocked.
func (s *site) checkHealthy() {
	s.t.Helper()
	s.nodes[0].run("dfs status --wait-healthy --wait 100s", "")
	for _, b := range s.nodes {
		for dir := range b.Disks {
			b.wantState(dir, vault.Unlocked)
		}
	}
}

// blackout cuts the power of all nodes. The cluster must return by itself.
func (s *site) blackout() {
	s.t.Helper()
	cutPower(s.nodes...)
	powerOn(s.nodes...)
	s.checkHealthy()
}

// blackoutAfterRepairOf is a blackout from which the repaired member returns first, with only one other. So each of the
// two needs the other's secret.
func (s *site) blackoutAfterRepairOf(repaired, other *box) {
	s.t.Helper()
	cutPower(s.nodes...)
	powerOn(repaired, other)
	repaired.awaitUnlocked(store)
	other.awaitUnlocked(store)
	powerOn(slices.DeleteFunc(slices.Clone(s.nodes), (*box).IsOn)...)
	s.checkHealthy()
}

// step runs a part of a story. It is no subtest, because its disks and boxes must outlast it.
func (s *site) step(name string, do func()) {
	s.t.Helper()
	s.t.Logf("==== %s", name)
	began := time.Now()
	do()
	s.t.Logf("==== %s took %.1f s", name, time.Since(began).Seconds())
}
