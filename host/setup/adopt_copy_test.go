package setup

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dfs/blockstore"
	"dfs/internal/auth/roster"
	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/jsonfile"
	dfsnode "dfs/node"
	"dfs/pool/disk"
	"dfs/tests/support/expect"
	"dfs/tests/support/smalldisk"
)

// makeTree makes empty files, and a directory for each name that ends in a slash.
func makeTree(t *testing.T, root string, names ...string) string {
	for _, name := range names {
		dir, file := filepath.Split(name)
		must(t, os.MkdirAll(filepath.Join(root, dir), 0o700))
		if file != "" {
			expect.WriteFile(t, filepath.Join(root, name), "")
		}
	}
	return root
}

func TestAdoptRefusesADirectoryThatCannotTakeAStandby(t *testing.T) {
	root := makeTree(t, t.TempDir(), "photos/one.jpg", "file", "pool/standby-1/blocks/", "pool/standby-1/standby",
		"copied/blocks/", "copied/standby", "claimed/node.json", "keys/wraps/")
	label := expect.Value(jsonfile.Encode("dfs-disk", 1, disk.Label{ID: 1}))
	expect.WriteFile(t, filepath.Join(root, "pool/label.json"), string(label))
	must(t, os.Symlink("pool", filepath.Join(root, "link")))
	before := filesBelow(t, filepath.Join(root, "pool"))
	for data, want := range map[string]string{
		"photos":         `other files, such as "one.jpg"`,
		"claimed":        `other files, such as "node.json"`,
		"keys":           `other files, such as "wraps"`,
		"file":           "not a directory",
		"pool":           "is a pool disk",
		"pool/new/store": "lies in a pool disk",
		"link/store":     "lies in a pool disk",
		"pool/standby-1": "lies in a pool disk",
		"copied":         "is a standby",
		"absent":         "holds no store.*--disk.*pool/none is no pool disk.*dfs restore.*dfs salvage",
	} {
		opt := AdoptOptions{NodeOptions: newOptions(t)}
		opt.Data = filepath.Join(root, data)
		opt.Disks = []string{filepath.Join(root, "pool"), filepath.Join(root, "pool/none")}
		_, err := Adopt(t.Context(), opt, nil)
		if err == nil {
			t.Fatalf("%s was accepted", data)
		}
		expect.Match(t, want, err.Error())
		expect.Names(t, opt.ConfigDir)
	}
	expect.Names(t, root, "claimed", "copied", "file", "keys", "link", "photos", "pool")
	if !maps.Equal(before, filesBelow(t, filepath.Join(root, "pool"))) {
		t.Error("the pool disk has changed")
	}
}

func TestOnlyAnUnfinishedCopyIsDeleted(t *testing.T) {
	left := []string{"blocks/map.db", "raft/", "node.json", "node.json.tmp", ".node.json.12", "disks.json", "node.lock",
		"encrypted/key", "encrypted.new/", "wraps/recovery", "aside-1/node.json", "lost+found/", "notes.txt"}
	c := standbyCopy{to: vault.At(makeTree(t, t.TempDir(), left...))}
	_, err := c.begin()
	expect.Error(t, err, errors.KindExist, "has put a store")
	expect.Names(t, filepath.Join(c.to.Path, "blocks"), "map.db")
	must(t, CheckNotAdopting(c.to.Path))

	makeTree(t, c.to.Path, adoptingMark)
	expect.Error(t, CheckNotAdopting(c.to.Path), errors.KindInvalid, "dfs node adopt --data "+c.to.Path)
	opt := AdoptOptions{NodeOptions: newOptions(t)}
	opt.Data = c.to.Path
	_, err = Adopt(t.Context(), opt, nil)
	expect.Error(t, err, errors.KindNotExist, "No usable standby")
	expect.Names(t, filepath.Join(c.to.Path, "blocks"), "map.db") // it may now be the last copy

	expect.Value(c.begin())
	expect.Names(t, c.to.Path, adoptingMark, "aside-1", "lost+found", "notes.txt")
}

func TestCopyKeepsHoles(t *testing.T) {
	from, to := makeTree(t, t.TempDir(), "blocks/empty", "blocks/inner/", "standby"), t.TempDir()
	sparse := expect.Value(os.Create(filepath.Join(from, "blocks/sparse")))
	expect.Value(sparse.WriteAt([]byte(strings.Repeat("longer than the buffer", copyBufferBytes/10)), 1<<20))
	expect.Value(sparse.WriteAt([]byte("alone"), 9<<20+7))
	must(t, sparse.Truncate(16<<20+1))
	must(t, sparse.Close())

	must(t, copyEntries(t.Context(), from, to, copiedEntries))
	expect.Names(t, to, "blocks")
	expect.Names(t, filepath.Join(to, "blocks"), "empty", "inner", "sparse")
	if expect.ReadFile(t, filepath.Join(to, "blocks/sparse")) != expect.ReadFile(t, sparse.Name()) {
		t.Error("the copy differs")
	}
	if bytes := allocatedBytes(to, copiedEntries); bytes > 4<<20 {
		t.Errorf("the copy takes %d bytes", bytes)
	}

	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if copyEntries(ended, from, t.TempDir(), nil) == nil {
		t.Error("the copy ignores an interrupt")
	}
	must(t, os.Symlink(sparse.Name(), filepath.Join(from, "blocks/link")))
	expect.Error(t, copyEntries(t.Context(), from, t.TempDir(), nil), errors.KindInvalid, "neither a file")
}

func TestALoneNodeWithoutDataNamesAdopt(t *testing.T) {
	node := mustInit(t, newOptions(t))
	opt := dfsnode.Options{ID: "a", Listen: node.Address, Data: t.TempDir()}
	expect.Error(t, FindCluster(&opt, node.Config), errors.KindInvalid, "dfs node adopt")
}

func TestOnlyAKnownPlainStoreStaysPlain(t *testing.T) {
	from := &standby{loneStore: &loneStore{state: blockstore.NewState()}, path: t.TempDir()}
	from.Incarnation = "2"
	c := standbyCopy{from: from, to: vault.At(smalldisk.New(t, "128m")), encryption: &roster.Encryption{Plain: []string{"1"}}}
	expect.Error(t, c.prepare(false), errors.KindNotSupported, vault.AdmitFlag)
	c.encryption.Plain = []string{from.Incarnation}
	if err := c.prepare(false); err != nil || c.state != vault.Plain {
		t.Errorf("the store is to be %s: %v", c.state, err)
	}
}
