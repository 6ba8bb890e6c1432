package chain

import (
	"context"
	"os"
	"testing"

	"dfs/backup"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/selfcheck"
	"dfs/tests/support/expect"
)

func TestOnlyTheKeyOverrulesKnownDamage(t *testing.T) {
	w, _, dir := filledWorld(t)
	key, recipients := newKey(t)
	must(t, os.WriteFile(markDamaged.of(w.backup(dir, Options{Recipients: recipients}).Path), nil, 0o600))
	w.backup(dir, Options{Recipients: recipients})
	links := chainAt(t, dir, "")
	if !links[1].Damaged {
		t.Error("a backup that needs a damaged one does not count as damaged")
	}
	_, err := links[0].Verify(ctx, newDecoder(t), w.reporter())
	wantError(t, err, errors.KindCorrupt, "--identity")
	expect.Value(links[0].Verify(ctx, newDecoder(t, key), w.reporter()))
	w.wantNotice("000001.damaged marks an intact backup")
}

func TestListReadsTheVerdicts(t *testing.T) {
	w, dir := newWorld(t, roomy), t.TempDir()
	w.mount()
	for _, m := range []mark{markPassedFsck, markFailedFsck} {
		must(t, os.WriteFile(m.of(w.backup(dir, Options{}).Path), nil, 0o600))
	}
	w.backup(dir, Options{})
	for i, want := range []backup.Verdict{backup.Passed, backup.Failed, backup.Unchecked} {
		if got := chainAt(t, dir, "")[i].Verdict; got != want {
			t.Errorf("backup %d has the verdict %v", i+1, got)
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
		return errors.New(errors.KindUnavailable, "the leader takes no %v", f.Check)
	}
	_, err := ToStream(ctx, c, flippingWriter{}, "", Options{Snapshot: "s", Reporter: w.reporter()})
	wantError(t, err, errors.KindCorrupt, "this machine's memory")
	w.wantNotice("takes no " + string(selfcheck.Backup))
}
