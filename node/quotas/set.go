package quotas

import (
	"context"
	"path"
	"slices"
	"time"

	"dfs/fileserver"
	"dfs/fileserver/router"
	"dfs/fs"
	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/vocab/quota"
	"dfs/internal/wire/quotapb"
)

const (
	// countWait is how long Set waits for the walk, so that the quota of a small tree is exact at once.
	countWait = time.Second
	pollPause = 20 * time.Millisecond
)

// Set implements quotapb.QuotasServer.
func (s *Service) Set(ctx context.Context, in *quotapb.SetRequest) (*quotapb.Quota, error) {
	if err := s.changing.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer s.changing.Release(1)
	if err := s.replica.ProveLeadership(ctx); err != nil {
		return nil, err
	}
	name := path.Join("/", string(in.Path))
	var dir fs.Ino
	err := fileserver.RunJob(ctx, s.peers, "dfs quota", s.log, func(files *fs.Server) (err error) {
		if dir, err = router.Resolve(ctx, files, name); err != nil {
			return err
		}
		return s.change(ctx, files, dir, in)
	})
	if err != nil {
		return nil, err
	}
	chans.Wake(s.wake)
	if err := s.recall(ctx, uint64(dir)); err != nil { // the allowances were granted under the old limit
		return nil, err
	}
	for began := time.Now(); ; {
		list, err := s.Reports()
		i := slices.IndexFunc(list, func(r quota.Report) bool { return r.Inode == uint64(dir) })
		if i < 0 {
			return &quotapb.Quota{Ino: uint64(dir), Path: []byte(name)}, err
		}
		if !list[i].Counting || time.Since(began) > countWait || retry.Sleep(ctx, pollPause) != nil {
			return reportToWire(list[i], []byte(name)), nil
		}
	}
}

func (s *Service) change(ctx context.Context, files *fs.Server, dir fs.Ino, in *quotapb.SetRequest) error {
	var limit quota.Amount
	if err := s.view(func(t *quota.Table, _ uint64) { limit = t.Trees[uint64(dir)].Limit }); err != nil {
		return err
	}
	isNew := limit.IsZero()
	if in.Blocks != nil {
		limit.Blocks = *in.Blocks
	}
	if in.Files != nil {
		limit.Files = *in.Files
	}
	switch {
	case in.Remove && isNew:
		return errors.New(errors.KindNotExist, "%q has no quota of its own: see dfs quota ls", in.Path)
	case in.Remove:
		limit = quota.Amount{}
	case !limit.Valid():
		return errors.New(errors.KindInvalid, "a quota is at most 1024P and %d files", int64(quota.LimitMax))
	case limit.IsZero():
		return errors.New(errors.KindInvalid, "the quota would limit nothing: give --size or --files, or use dfs quota rm")
	case isNew:
		if err := s.checkBounds(ctx, files, dir); err != nil {
			return err
		}
		if err := s.activate(ctx); err != nil {
			return err
		}
	}
	return files.SetQuota(ctx, dir, limit)
}

// checkBounds refuses a new quota that would be one too many, in the cluster or on any path through dir.
func (s *Service) checkBounds(ctx context.Context, files *fs.Server, dir fs.Ino) error {
	list, err := s.Reports()
	if err != nil || len(list) < quota.DepthMax {
		return err
	}
	if len(list) >= quota.TreesMax {
		return errors.New(errors.KindTooBig, "a cluster has at most %d quotas: see dfs quota ls", quota.TreesMax)
	}
	for _, r := range append(list, quota.Report{Inode: uint64(dir)}) {
		depth, err := files.QuotaDepth(ctx, fs.Ino(r.Inode), dir)
		if err != nil && !errors.Is(err, errors.KindStale) {
			return err
		}
		if depth > quota.DepthMax {
			return errors.New(errors.KindTooBig, "quotas nest at most %d deep: see dfs quota ls", quota.DepthMax)
		}
	}
	return nil
}

// Activate implements quotapb.QuotasServer.
func (s *Service) Activate(ctx context.Context, _ *quotapb.Empty) (*quotapb.Empty, error) {
	return &quotapb.Empty{}, s.activate(ctx)
}
