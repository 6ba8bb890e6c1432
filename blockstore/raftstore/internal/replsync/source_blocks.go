package replsync

import (
	"context"
	"slices"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// viewFor returns the view in which this replica has the version that q asks for.
//
// This replica may be ahead of the requester. Later bytes in the requester's live view are harmless, because its log
// writes them again. But the log would not undo them in a snapshot that the requester has yet to create. So the reply
// comes from the first such snapshot, and is refused if that snapshot may have been deleted here.
func (s *Source) viewFor(q VersionRequest) (view blockstore.View, err error) {
	if q.View != blockstore.Live {
		return q.View, nil
	}
	s.applier.View(func(st *blockstore.State, _ uint64) {
		views := st.Views()
		if st.LastDeletion() > q.Applied {
			err = errors.New(errors.KindNotReached, "node %s has deleted a snapshot that the requester still has", s.node)
		} else if i, _ := slices.BinarySearch(views, blockstore.View(q.LastIndex)); i < len(views) {
			view = views[i]
		}
	})
	return view, err
}

// ServeVersion serves Fetcher.FetchVersion. For a suspect request it falls back on unverified bytes.
func (s *Source) ServeVersion(ctx context.Context, q VersionRequest) (PeerBlock, error) {
	if !q.Suspect || !s.copier.replacing() {
		b, err := s.steadyBlock(ctx, q)
		if !q.Suspect || !errors.Is(err, errors.KindCorrupt) {
			return b, err
		}
	}
	data := make([]byte, wal.BlockSize)
	present, err := s.dev.At(q.View).Peek(q.Block, data)
	if !present {
		data = nil
	}
	return PeerBlock{Unproven: true, Present: present, Data: data}, err
}

// steadyBlock reads the block again if a snapshot that was created during the read has changed the view.
func (s *Source) steadyBlock(ctx context.Context, q VersionRequest) (PeerBlock, error) {
	if err := s.waitReadable(ctx, max(q.LastIndex, uint64(q.View))); err != nil {
		return PeerBlock{}, err
	}
	view, err := s.viewFor(q)
	for err == nil {
		b, readErr := s.verifiedBlock(ctx, q, view)
		before := view
		if view, err = s.viewFor(q); err == nil && view == before {
			return b, readErr
		}
	}
	return PeerBlock{}, err
}

// verifiedBlock fails with KindCorrupt if the block is damaged here too, so that replicas do not ask each other in
// circles. Only agreeOnSuspect is tried, whose requests are suspect ones and cause no further requests.
func (s *Source) verifiedBlock(ctx context.Context, q VersionRequest, view blockstore.View) (PeerBlock, error) {
	b, a := PeerBlock{Applied: s.applier.Applied()}, q.Block
	var present [1]byte
	data := make([]byte, wal.BlockSize)
	for agreed := false; ; agreed = true {
		bad, err := s.dev.At(view).Read(wal.Span{VDisk: a.VDisk, Block: a.Block, Count: 1}, data, present[:])
		if err != nil {
			return PeerBlock{}, err
		}
		if len(bad) == 0 || q.Suspect && bad[0].Suspect {
			break
		}
		if agreed || q.Suspect || !s.repairer.agreeOnSuspect(ctx, bad[0]) {
			return PeerBlock{}, errors.New(errors.KindCorrupt, "block %d of vdisk %d is damaged on node %s, too",
				a.Block, a.VDisk, s.node)
		}
	}
	if b.Present = present[0]&1 != 0; b.Present {
		b.Data = data
	}
	return b, nil
}
