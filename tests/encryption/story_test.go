package encryption

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"dfs/internal/auth/vault"
	"dfs/tests/harness"
	"dfs/tests/support/machine"
)

// marks has bytes that a thief must not find, by what they are.
type marks map[string][]byte

// TestStolenBoxes searches the raw disks of an encrypted cluster, and then gives the boxes their power back.
func TestStolenBoxes(t *testing.T) {
	t.Parallel()
	s, written := newMarkedSite(t, "--encrypt")
	s.a.run("dfs encryption status", "(?s)(encrypted, unlocked.*){6}backup job nightly is not encrypted")
	maps.Copy(written, s.keys())
	s.cutPowerAfterSync()
	for _, b := range s.nodes {
		if found := written.in(rawDisks(b)); len(found) > 0 {
			t.Errorf("the disks of box %s reveal %q", b.Name, found)
		}
		inLog := written.in(readFile(t, b.NodeLog()))
		if found := slices.DeleteFunc(inLog, func(what string) bool { return what == accountName }); len(found) > 0 {
			t.Errorf("the log of box %s reveals %q", b.Name, found)
		}
	}

	s.b.PowerOn(t)
	stayLocked(s.b)
	s.b.fails("dfs status", "locked")
	s.c.PowerOn(t)
	s.checkFiles(s.b)
}

// TestSearchFindsPlainData is the control of TestStolenBoxes.
func TestSearchFindsPlainData(t *testing.T) {
	t.Parallel()
	s, written := newMarkedSite(t, "")
	s.cutPowerAfterSync()
	if found := written.in(rawDisks(s.a), rawDisks(s.b), rawDisks(s.c)); len(found) != len(written) {
		t.Errorf("the search finds only %q of %q", found, slices.Sorted(maps.Keys(written)))
	}
	if found := written.in(s.a.Disks[poolDisk].Bytes(t), s.b.Disks[poolDisk].Bytes(t)); !slices.Contains(found, largeFile) {
		t.Errorf("the pool disks do not have %s", largeFile)
	}
}

const (
	markedName  = "name-of-a-diary"
	largeFile   = "the contents of a large file"
	accountName = "an account's name" // the log has it too
)

// newMarkedSite makes a cluster with a pool, and gives it something of each kind that must stay private.
func newMarkedSite(t *testing.T, initFlags string) (*site, marks) {
	t.Helper()
	machine.Need(t, machine.Program("ssh-keygen"), machine.Program("ssh-keyscan"))
	s := newSite(t, roomy)
	s.found(initFlags, withStore)
	for _, b := range s.nodes {
		b.run("dfs disk add "+poolDisk, "")
	}
	s.enablePool()

	const small, large, account, topic = "words-of-a-letter", "pixels-of-a-photo", "name-of-a-daughter", "token-of-a-webhook"
	s.write(markedName, []byte(small))
	s.write("photo", bytes.Repeat([]byte(large), 1<<16))
	s.a.run(typed(password)+"dfs user add --password-stdin "+account, "")
	s.a.run("dfs notify add http://127.0.0.1:8080/"+topic, "")
	s.addBackupJob()
	s.awaitIdle()
	return s, marks{
		"a file's name":                []byte(markedName),
		"the contents of a small file": []byte(small),
		largeFile:                      []byte(large),
		accountName:                    []byte(account),
		"a password's hash":            s.storedAfter(`"salt": "[^"]+",\s*"hash": "`),
		"a notification's secret":      []byte(topic),
		"a backup's credential":        s.storedAfter(`"credentials": "`),
	}
}

const password = "password-of-a-daughter"

// addBackupJob gives a an SSH key. The job's target is a share of the cluster itself, which saves a second server.
func (s *site) addBackupJob() {
	s.t.Helper()
	const target = " sftp://me@127.0.0.1:2022/dfs"
	s.a.run("mkdir .ssh && ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519 && dfs mkdir /backups && "+
		"{ dfs serve sftp --as-root --listen 127.0.0.1:2022 --authorized-keys .ssh/id_ed25519.pub /backups >share.log 2>&1 & }", "")
	s.a.Await(s.t, "ssh-keyscan -t ed25519 -p 2022 127.0.0.1 | tee .ssh/known_hosts", "ssh-ed25519")
	s.a.run("dfs backup init --no-encryption"+target+" && dfs backup job add nightly --no-encryption --every 300d --at 03:00"+target, "")
}

// storedAfter returns the beginning of the JSON string that follows a pattern in the files of the running member a.
func (s *site) storedAfter(pattern string) (value []byte) {
	s.t.Helper()
	field := regexp.MustCompile(pattern + `([^"]{40,200})`)
	must(s.t, filepath.WalkDir(s.a.Path(store), func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return nil // the node may delete files meanwhile
		}
		content, _ := harness.ReadSparse(path)
		if match := field.FindSubmatch(content); match != nil {
			value = match[1]
			return fs.SkipAll
		}
		return nil
	}))
	if value == nil {
		s.t.Fatalf("the store has nothing that matches %s", pattern)
	}
	return value
}

// keys returns the recovery key, and the key of each disk in the forms in which a program might store it.
func (s *site) keys() marks {
	s.t.Helper()
	keys := marks{"the recovery key": []byte(s.key), "a password": []byte(password)}
	for _, b := range s.nodes {
		for dir := range b.Disks {
			key, err := vault.At(b.Path(dir)).Key()
			must(s.t, err)
			name := "the key of " + b.Name + ":" + dir
			keys[name] = key[:]
			keys[name+" in hex"] = hex.AppendEncode(nil, key[:])
			keys[name+" in base64"] = base64.RawStdEncoding.AppendEncode(nil, key[:])
		}
	}
	return keys
}

// cutPowerAfterSync also puts on the disks what the nodes have written without a sync.
func (s *site) cutPowerAfterSync() {
	s.t.Helper()
	for _, b := range s.nodes {
		b.run("sync -f /var/lib "+strings.Join(slices.Collect(maps.Keys(b.Disks)), " "), "")
	}
	cutPower(s.nodes...)
}

// rawDisks returns all bytes of a box that is off.
func rawDisks(b *box) []byte {
	b.t.Helper()
	raw := b.System.Bytes(b.t)
	for _, image := range b.Disks {
		raw = append(raw, image.Bytes(b.t)...)
	}
	return raw
}

// in returns the marks that any of the contents has.
func (m marks) in(contents ...[]byte) (found []string) {
	for _, what := range slices.Sorted(maps.Keys(m)) {
		if slices.ContainsFunc(contents, func(content []byte) bool { return bytes.Contains(content, m[what]) }) {
			found = append(found, what)
		}
	}
	return found
}
