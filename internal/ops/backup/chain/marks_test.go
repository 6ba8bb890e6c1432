package chain

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dfs/internal/base/errors"
	"dfs/internal/testing/expect"
	"dfs/internal/vocab/selfcheck"
)

func TestNoBackupBuildsOnKnownDamage(t *testing.T) {
	w, m, dir := filledWorld(t)
	first := w.backup(dir, Options{})
	m.write("later", 0, random(1, 100))
	w.backup(dir, Options{})
	changeFile(t, first.Path, flipMiddle)
	_, err := chainAt(t, dir, "1")[0].Verify(ctx, newDecoder(t), w.reporter())
	wantError(t, err, errors.KindCorrupt, "damaged")
	w.backup(dir, Options{})
	w.wantRestorable(dir)
	w.wantNotice("has found damage")
}

func TestOnlyTheKeyClearsKnownDamage(t *testing.T) {
	w, _, dir := filledWorld(t)
	key, recipients := newKey(t)
	must(t, markDamaged.set(w.backup(dir, Options{Recipients: recipients}).Path))
	e := chainAt(t, dir, "1")[0]
	_, err := e.Verify(ctx, newDecoder(t), w.reporter())
	wantError(t, err, errors.KindCorrupt, "--identity")
	expect.Value(e.Verify(ctx, newDecoder(t, key), w.reporter()))
	if w.backup(dir, Options{Recipients: recipients}).Header.Full() {
		t.Error("the mark has stayed")
	}
}

func TestPruneKeepsTheLastSoundChain(t *testing.T) {
	for damaged, want := range map[bool]string{
		false: "2.dfsb 2.passed-fsck 3.dfsb 3.passed-fsck 5.dfsb 5.failed-fsck",
		true:  "1.dfsb 1.passed-fsck 5.dfsb 5.failed-fsck",
	} {
		w, dir := newWorld(t, roomy), t.TempDir()
		m, c := w.mount(), w.cluster()
		for i, damage := range []string{"", "", "", "bad inode", "bad inode"} {
			m.write("file", 0, random(byte(i), 16<<10))
			c.Fsck = func(context.Context, string) (string, error) { return damage, nil }
			expect.Value(ToDirectory(ctx, c, dir, Options{Full: i != 2}))
		}
		if damaged {
			changeFile(t, fileOf(dir, 2, completeSuffix), flipMiddle)
		}
		_, err := Prune(ctx, dir, PruneOptions{Keep: 1, Decoder: newDecoder(t)})
		left := strings.Join(expect.Value(filepath.Glob(dir+"/0*")), " ")
		if left = strings.ReplaceAll(left, dir+"/00000", ""); left != want || (err != nil) != damaged {
			t.Errorf("left %s, want %s: %v", left, want, err)
		}
	}
}

// flippingWriter changes the caller's buffer.
type flippingWriter struct{}

func (flippingWriter) Write(b []byte) (int, error) { return len(flipMiddle(b)), nil }

func TestAFailedCheckOfAStreamIsReported(t *testing.T) {
	w, _, _ := filledWorld(t)
	must(t, w.create(ctx, "s"))
	c := w.cluster()
	c.ReportFailure = func(_ context.Context, f selfcheck.Failure) error {
		return errors.New(errors.KindNotImpl, "a released leader takes no %v", f.Check)
	}
	_, err := ToStream(ctx, c, flippingWriter{}, "", Options{Snapshot: "s", Reporter: w.reporter()})
	wantError(t, err, errors.KindCorrupt, "this machine's memory")
	w.wantNotice("takes no " + string(selfcheck.Backup))
}

func TestASecondPruneRemembersAFailedFsck(t *testing.T) {
	w, dir := newWorld(t, roomy), t.TempDir()
	w.mount().write("file", 0, random(1, 100))
	for range 3 {
		w.backup(dir, Options{Full: true})
	}
	must(t, markFailedFsck.set(fileOf(dir, 2, completeSuffix)))
	must(t, os.Truncate(fileOf(dir, 2, completeSuffix), 10)) // its verdict counts all the same
	for range 2 {
		expect.Value(Prune(ctx, dir, PruneOptions{Keep: 1, Decoder: newDecoder(t)}))
	}
	if _, err := os.Stat(fileOf(dir, 1, completeSuffix)); err != nil {
		t.Errorf("the last backup before the damage: %v", err)
	}
}
