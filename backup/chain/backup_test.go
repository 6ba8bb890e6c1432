package chain

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dfs/backup/archive"
	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/tests/support/expect"
	"dfs/tests/support/golden"
)

const roomy = 1 << 20 // blocks

// filledWorld has one file of several frames.
func filledWorld(t *testing.T) (*world, *mount, string) {
	w := newWorld(t, roomy)
	m := w.mount()
	m.write("big", 0, random(1, 6<<20))
	return w, m, filepath.Join(t.TempDir(), "backups")
}

// wantRestorable restores the newest backup in dir, which must be of the newest snapshot.
func (w *world) wantRestorable(dir string, keys ...string) {
	w.t.Helper()
	fresh := newWorld(w.t, roomy)
	must(w.t, fresh.restore(FromEntries(chainAt(w.t, dir, "")), keys...))
	fresh.wantBlocks(w.copies[blockstore.View(len(w.copies))])
}

func newKey(t *testing.T) (path string, recipients archive.Recipients) {
	text, recipient, err := archive.GenerateKey()
	must(t, err)
	path = filepath.Join(t.TempDir(), "key")
	must(t, os.WriteFile(path, text, 0o600))
	recipients, err = archive.ParseRecipients([]string{recipient})
	must(t, err)
	return path, recipients
}

func changeFile(t *testing.T, path string, change func([]byte) []byte) {
	b, err := os.ReadFile(path)
	must(t, err)
	must(t, os.WriteFile(path, change(b), 0o600))
}

func flipMiddle(b []byte) []byte {
	b[len(b)/2] ^= 1
	return b
}

func TestIncrementalReadsOnlyChanges(t *testing.T) {
	w, m, dir := filledWorld(t)
	full := w.backup(dir, Options{})
	m.write("big", 1<<20, random(2, 60<<10))
	next := w.backup(dir, Options{})
	if !full.Header.Full() || next.Header.Full() || next.Read*100 > full.Read*3 || next.Written*100 > full.Written*3 {
		t.Errorf("full %+v, then %+v", full, next)
	}
	w.wantRestorable(dir)
}

func TestListFindsUnusableBackups(t *testing.T) {
	for text, spoil := range map[string]func(t *testing.T, first, second string){
		"truncated": func(t *testing.T, _, second string) {
			changeFile(t, second, func(b []byte) []byte { return b[:len(b)-1] })
		},
		"use a newer dfs": func(t *testing.T, _, second string) {
			changeFile(t, second, func(b []byte) []byte { b[8]++; return b })
		},
		"link of the chain": func(t *testing.T, first, _ string) { must(t, os.Remove(first)) },
	} {
		t.Run(text, func(t *testing.T) {
			w, _, dir := filledWorld(t)
			spoil(t, w.backup(dir, Options{}).Path, w.backup(dir, Options{}).Path)
			_, err := expect.Value(expect.Value(List(dir)).Find("")).Chain()
			wantError(t, err, errors.KindOf(err), text)
		})
	}
}

func TestStreamsThatAreRefused(t *testing.T) {
	w := newWorld(t, roomy)
	must(t, w.create(ctx, "unformatted"))
	w.mount()
	must(t, w.create(ctx, "old"))
	must(t, w.create(ctx, "new"))
	for text, c := range map[string]struct {
		kind        errors.Kind
		name, since string
	}{
		`no snapshot "none"`: {kind: errors.KindNotExist, name: "none"},
		"nothing to back up": {kind: errors.KindNotExist, name: "unformatted"},
		"is not older":       {kind: errors.KindInvalid, name: "old", since: "new"},
	} {
		_, err := ToStream(ctx, w.cluster(), io.Discard, c.since, Options{Snapshot: c.name})
		wantError(t, err, c.kind, text)
	}
}

func TestVerify(t *testing.T) {
	w, m, dir := filledWorld(t)
	key, recipients := newKey(t)
	wrongKey, _ := newKey(t)
	m.write("secret", 0, []byte(strings.Repeat("plain text ", 9)))
	r := w.backup(dir, Options{Recipients: recipients})
	verify := func(keys ...string) ([]Verified, error) {
		return Verify(ctx, FromEntries(chainAt(t, dir, "")), newDecoder(t, keys...), flow.Reporter{})
	}
	for _, keys := range [][]string{nil, {key}} {
		if good, err := verify(keys...); err != nil || len(good) != 1 || good[0].Decoded != (keys != nil) {
			t.Errorf("keys %v: %+v, %v", keys, good, err)
		}
	}
	_, err := verify(wrongKey)
	wantError(t, err, errors.KindAccess, "wrong key")
	changeFile(t, r.Path, func(b []byte) []byte {
		if bytes.Contains(b, []byte("plain text")) || bytes.Contains(b, random(1, 64)) {
			t.Error("the backup is not encrypted")
		}
		return flipMiddle(b)
	})
	_, err = verify()
	wantError(t, err, errors.KindCorrupt, "000001.dfsb: the backup is damaged at byte")
}

func TestGoldenDirectoryID(t *testing.T) {
	l := Listing{Dir: t.TempDir()}
	must(t, os.WriteFile(filepath.Join(l.Dir, idFile), golden.Read(t, "directory-json-v1.hex"), 0o600))
	if id := l.ID(); id != "0123abcd" {
		t.Errorf("the id is %q", id)
	}
}
