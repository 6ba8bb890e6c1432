package filerpc

import (
	"context"

	"dfs/blockstore"
	"dfs/fs"
	"dfs/internal/vocab/feed"
	"dfs/internal/wire/filepb"
)

// liveCalls are the calls of a FileSystem that go to the live one, whatever view a request has.
type liveCalls interface {
	fs.Sessions
	// SetEnding says why a live handle will be released.
	SetEnding(h fs.Handle, ending feed.Ending)
	// Snapshots lists them, oldest first.
	Snapshots(ctx context.Context) ([]blockstore.Snapshot, error)
	// At returns the read-only file system of a snapshot. Its calls fail with KindStale if there is no such snapshot.
	At(v blockstore.View) fs.FileSystem
}

// snapshotFiles is the file system of a snapshot. Client sessions stay in the live file system.
type snapshotFiles struct {
	fs.FileSystem
	liveCalls
}

// StatFSAt is StatFS, because only live files have quotas.
func (f snapshotFiles) StatFSAt(ctx context.Context, _ *fs.Caller, _ fs.Ino) (fs.StatFS, error) {
	return f.StatFS(ctx)
}

// inView returns the file system that a request with this view is about.
func inView(live FileSystem, v blockstore.View) FileSystem {
	if v == blockstore.Live {
		return live
	}
	return snapshotFiles{live.At(v), live}
}

// live reports whether the handle belongs to the live file system. The handles of snapshots are numbered separately.
func (h *handle) live() bool {
	f := h.files
	if c, ok := f.(*confined); ok {
		f = c.FileSystem
	}
	_, snapshot := f.(snapshotFiles)
	return !snapshot
}

// ListSnapshots implements filepb.FilesServer.
func (s *Server) ListSnapshots(ctx context.Context, _ *filepb.Empty) (*filepb.SnapshotsResponse, error) {
	f, err := s.fileSystem(ctx)
	if err != nil {
		return nil, err
	}
	list, err := f.Snapshots(ctx)
	if err != nil {
		return nil, err
	}
	reply := &filepb.SnapshotsResponse{}
	for _, snapshot := range list {
		reply.Snapshots = append(reply.Snapshots,
			&filepb.Snapshot{View: uint64(snapshot.View), Name: []byte(snapshot.Name), Time: timeToWire(snapshot.Time)})
	}
	return reply, nil
}

// Snapshots lists the cluster's snapshots, oldest first. Only View, Name and Time are set.
func (r *Remote) Snapshots(ctx context.Context) ([]blockstore.Snapshot, error) {
	found, err := r.conn.Snapshots(ctx)
	var list []blockstore.Snapshot
	for _, s := range found {
		list = append(list,
			blockstore.Snapshot{View: blockstore.View(s.GetView()), Name: string(s.GetName()), Time: timeOf(s.GetTime())})
	}
	return list, err
}

// At returns the read-only file system of a snapshot. It shares r's connection. Its calls fail with KindStale once the
// snapshot is removed.
func (r *Remote) At(v blockstore.View) fs.FileSystem {
	return &Remote{conn: r.conn, view: v, table: map[fs.Handle]*remoteFile{}, locked: map[fs.Handle]*remoteFile{}}
}
