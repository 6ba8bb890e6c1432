package backup

import (
	"context"
	"testing"
	"time"

	"dfs/backup/archive"
	"dfs/blockstore"
	"dfs/internal/base/flow"
	"dfs/internal/wire/snapshotpb"
)

type runsByPlace map[string]*snapshotpb.BackupRun

func (r runsByPlace) Last(_ context.Context, place string) (*snapshotpb.BackupRun, error) {
	return r[place], nil
}

func (r runsByPlace) Record(_ context.Context, run *snapshotpb.BackupRun) error {
	r[run.GetPlace()] = run
	return nil
}

type twoSizes struct{ blockstore.SnapshotReader }

func (twoSizes) Snapshots(context.Context) ([]blockstore.Snapshot, error) {
	return []blockstore.Snapshot{
		{Name: "large", NextInode: 1e6, UsedBlocks: 1e6},
		{Name: "small", NextInode: 1e6, UsedBlocks: fsckAlwaysInodes},
	}, nil
}

func TestWhenFsckIsDue(t *testing.T) {
	now := time.Now()
	recent := now.Add(-time.Hour)
	large := archive.Header{Name: "large", Base: archive.Point{View: 1},
		Snapshot: archive.Point{View: 2, UnixNano: now.UnixNano()}}
	small, full := large, large
	small.Name = "small"
	full.Base = archive.Point{}
	runs := runsByPlace{}
	for _, step := range []struct {
		name, damage string
		header       archive.Header
		lastPassed   time.Time
		want         Verdict
	}{
		{name: "never checked", header: large, want: Passed},
		{name: "checked recently", header: large, lastPassed: recent, want: Unchecked},
		{name: "a week later", header: large, lastPassed: now.Add(-fsckInterval), want: Passed},
		{name: "a wrong clock", header: large, lastPassed: now.AddDate(1, 0, 0), want: Passed},
		{name: "small", header: small, lastPassed: recent, want: Passed},
		{name: "full", header: full, lastPassed: recent, damage: "bad inode", want: Failed},
		{name: "while status warns", header: large, lastPassed: recent, want: Passed},
		{name: "afterwards", header: large, lastPassed: recent, want: Unchecked},
	} {
		c := Cluster{Reader: twoSizes{}, Runs: runs,
			Fsck: func(context.Context, string, archive.LeftOut) (string, error) { return step.damage, nil }}
		got := c.Judge(t.Context(), step.header, archive.LeftOut{}, step.lastPassed, flow.Reporter{})
		if warns := runs[fsckPlace()].GetFailedFsckUnixNanos() != 0; got != step.want || warns != (got == Failed) {
			t.Errorf("%s: verdict %d, want %d; status warns: %v", step.name, got, step.want, warns)
		}
	}
}
