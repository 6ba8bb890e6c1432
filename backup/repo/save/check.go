package save

import (
	"bytes"
	"context"
	"slices"
	"time"

	"dfs/backup"
	"dfs/backup/archive"
	"dfs/backup/repo"
	"dfs/backup/repo/format"
)

// An object's checksum also covers damage that came before it. So each object is compared with its source once it has
// that checksum.

// checkPack compares a sealed pack with the checksums that its frames had when they were decoded.
func checkPack(b []byte, frames []format.Frame) error {
	for _, f := range frames {
		if f.PayloadIn(b) == nil {
			return archive.FailedCheck("a pack")
		}
	}
	return nil
}

func checkPart(p format.Part, b []byte, entries []format.Entry) error {
	if decoded, err := format.DecodePart(p, b); err != nil || !slices.Equal(decoded, entries) {
		return archive.FailedCheck("the index")
	}
	return nil
}

// encodeTwice returns a root or a note.
func encodeTwice(n format.Name, encode func(format.Name) []byte) ([]byte, error) {
	b := encode(n)
	if !bytes.Equal(b, encode(n)) {
		return nil, archive.FailedCheck(n.String())
	}
	return b, nil
}

// putChecked fails if b has changed by the end of its upload. Both copies may be damaged then.
func putChecked(ctx context.Context, r *repo.Repository, s format.Stored, b []byte) error {
	if err := r.Put(ctx, s, b); err != nil {
		return err
	}
	if format.Check(s.Name, b) == nil {
		return nil
	}
	for _, n := range s.Copies() {
		_ = r.Target.Delete(ctx, n.String()) // nothing names it yet, but a root would be listed as damaged
	}
	return archive.FailedCheck(s.Name.String())
}

// judge marks the newest backup with fsck's verdict, if one is due.
func (r *run) judge(ctx context.Context) {
	verdict := r.cluster.Judge(ctx, r.result.Header, r.base.LeftOut, r.lastPassed(), r.Reporter)
	if verdict == backup.Unchecked {
		return
	}
	mark := format.MarkPassedFsck
	if verdict == backup.Failed {
		mark = format.MarkFailedFsck
	}
	if err := r.inventory.SetMark(ctx, r.newest, mark, true); err != nil {
		r.Noticef("warning: the result of fsck is not recorded, so prune will not know it: %v", err)
	}
}

// lastPassed is the argument of backup.Cluster.Judge.
func (r *run) lastPassed() (taken time.Time) {
	for _, b := range r.inventory.Manifest.Series()[r.cluster.ID] {
		switch r.inventory.Verdict(b.Name) {
		case backup.Passed:
			taken = b.Snapshot.Time()
		case backup.Failed:
			taken = time.Time{}
		}
	}
	return taken
}
