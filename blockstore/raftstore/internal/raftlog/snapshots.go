package raftlog

import (
	stderrors "errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/hashicorp/raft"

	"dfs/internal/base/errors"
	"dfs/internal/space/diskspace"
)

// NoteSnapshot updates SnapshotIndex. Call it after a snapshot was stored.
func (s *Stores) NoteSnapshot() {
	if list, err := s.Snapshots.List(); err == nil && len(list) > 0 {
		s.newest.Store(list[0])
	}
}

// SnapshotIndex returns the last index of the newest snapshot, or 0.
func (s *Stores) SnapshotIndex() uint64 {
	if last := s.newest.Load(); last != nil {
		return last.Index
	}
	return 0
}

// BytesSinceSnapshot returns the size of the entries after the newest snapshot.
func (s *Stores) BytesSinceSnapshot() int64 { return s.Entries.BytesSince(s.SnapshotIndex() + 1) }

// AgreeWithSnapshot removes the entries that the newest snapshot may contradict; see Store.Agree.
func (s *Stores) AgreeWithSnapshot() error {
	last := s.newest.Load()
	if last == nil {
		return nil
	}
	return s.Entries.Agree(last.Index, last.Term)
}

// NewestSnapshot returns the newest readable snapshot, or nil. It fails with KindCorrupt if the log does not connect
// to that snapshot, which means that a newer one is lost or damaged.
func (s *Stores) NewestSnapshot() (newest *raft.SnapshotMeta, err error) {
	list, err := s.Snapshots.List()
	if err != nil {
		return nil, errors.New(errors.KindIO, "cannot list the snapshots: %w", err)
	}
	first, err := s.Log.FirstIndex()
	if err != nil {
		return nil, err
	}
	var covered uint64
	if len(list) > 0 {
		newest, covered = list[0], list[0].Index
	}
	if first > covered+1 {
		err := errors.New(errors.KindCorrupt, "the raft log begins with entry %d, but the newest readable manifest in %s "+
			"covers only the first %d: another is missing or damaged; %s", first, s.path("snapshots"), covered, RebuildAdvice())
		return nil, markDamage(err)
	}
	return newest, nil
}

// CheckRestorable refuses a damaged snapshot. Raft would restore the previous one instead, whose log may be gone.
func (s *Stores) CheckRestorable(id string) error {
	_, r, err := s.Snapshots.Open(id)
	if err != nil {
		return errors.New(errors.KindCorrupt, "the manifest %s, which this node is to be made a copy by, cannot be read; %s: %w",
			s.path("snapshots", id), RebuildAdvice(), err)
	}
	return r.Close()
}

// removeUnfinished removes manifests that a crash interrupted. Raft ignores them but would keep them for ever.
func removeUnfinished(dir string) error {
	left, err := fs.Glob(os.DirFS(dir), "snapshots/*.tmp") // dir may contain pattern characters
	for _, path := range left {
		if err == nil {
			err = os.RemoveAll(filepath.Join(dir, path))
		}
	}
	if err != nil {
		return errors.New(errors.KindIO, "cannot remove an unfinished manifest: %w", err)
	}
	return nil
}

// watchedSnapshots sets ManifestUnreadable when raft cannot read the manifest that a follower needs. Raft retries.
type watchedSnapshots struct {
	raft.SnapshotStore
	stores *Stores
}

// Create starts a manifest. A disk failure stops the node: a follower that waits for a snapshot writes nothing else
// and would otherwise look healthy.
func (w watchedSnapshots) Create(v raft.SnapshotVersion, index, term uint64, conf raft.Configuration,
	confIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	disk := w.stores.cfg.Seg.Disk
	disk.MakeRoom(0)
	sink, err := w.SnapshotStore.Create(v, index, term, conf, confIndex, trans)
	if stderrors.Is(err, syscall.EIO) || stderrors.Is(err, syscall.EROFS) {
		w.stores.cfg.Fail(errors.New(errors.KindIO, "cannot store the manifest of the checkpoint at log index %d; "+
			"check the disk, then start this node again or replace it: %w", index, err))
	}
	if err != nil {
		return nil, err
	}
	return roomySink{sink, disk}, nil
}

// roomySink makes room for a manifest, without which the log on a full disk could not be cut.
type roomySink struct {
	raft.SnapshotSink
	disk *diskspace.Owner
}

func (s roomySink) Write(p []byte) (int, error) {
	s.disk.MakeRoom(int64(len(p)))
	return s.SnapshotSink.Write(p)
}

// List returns the readable manifests, newest first. It fails if the newest is missing, because the log after an older
// one may be gone.
func (w watchedSnapshots) List() ([]*raft.SnapshotMeta, error) {
	list, err := w.SnapshotStore.List()
	if newest := w.stores.SnapshotIndex(); err == nil && newest > 0 && (len(list) == 0 || list[0].Index < newest) {
		err = errors.New(errors.KindCorrupt, "the manifest of the checkpoint at log index %d is missing or damaged", newest)
	}
	return list, w.note(err)
}

// Open reads a manifest.
func (w watchedSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, r, err := w.SnapshotStore.Open(id)
	return meta, r, w.note(err)
}

func (w watchedSnapshots) note(err error) error {
	if err != nil {
		w.stores.ManifestUnreadable.Store(true)
	}
	return err
}
