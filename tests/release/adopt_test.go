package release

import (
	"os"
	"path/filepath"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

// TestAdoptsReleasedStores gives one store of each archive a new configuration, at a new address.
func TestAdoptsReleasedStores(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	tree := expectedTree(t)
	for _, c := range []struct {
		archive, store string
		fixture        int
	}{
		{archive: "0.1/boltdb", store: "node-b", fixture: 3},
		{archive: "0.2/site", store: "a/data", fixture: len(fixtures)},
	} {
		t.Run(c.archive, func(t *testing.T) {
			t.Parallel()
			storedAddresses(t, c.fixture) // the node calls its old address until the move
			s := newSite(t, harness.Binary(t))
			unpack(t, filepath.Join("testdata", c.archive+".tar.xz"), s.dir)
			must(t, os.Rename(s.path(c.store), s.path("kept")))
			must(t, os.RemoveAll(s.path("a")))
			s.run("node recover --yes --data kept")
			s.run("node adopt --data kept --listen " + harness.FreeAddress(t))
			s.startNodes("a")
			s.run("node move")
			s.poll("the features to activate themselves", func() bool {
				return len(query[struct{ Pending []string }](s, "upgrade status").Pending) == 0
			})
			s.run("login --force --config desk " + s.run("token create --role mount"))
			checkTree(t, tree, s.mount("desk"))
		})
	}
}

// TestAdoptsReleasedEncryption finds a locked pool disk at another path.
func TestAdoptsReleasedEncryption(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.Encryption)
	t.Parallel()
	storedAddresses(t, encryptedSite)
	s := newSite(t, harness.Binary(t))
	unpack(t, encryptedArchive, s.dir)
	must(t, os.RemoveAll(s.path("a")))
	s.plug("store-a")
	s.plug("disk-a")
	s.runWithInput("unlock store-a", passphrase)
	s.runAll("node recover --yes --data store-a", "node adopt --data store-a --disk disk-a")
	s.startNodes("a")
	s.waitVoters(1)
	for name, size := range encryptedFiles {
		if got, err := s.try("read /" + name); got != string(pattern(name, size)) {
			t.Errorf("%s has other contents: %d bytes (%v)", name, len(got), err)
		}
	}
	s.runWithInput("unlock --check", string(s.read(recoveryKeyFile)))
}
