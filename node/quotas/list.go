package quotas

import (
	"context"
	"maps"
	"time"

	"dfs/internal/auth/access"
	"dfs/internal/vocab/quota"
	"dfs/internal/wire/quotapb"
	"dfs/node/sessions"
)

// pathLife is how long a status may show the old path of a renamed directory.
const pathLife = time.Minute

type knownPath struct {
	path []byte
	at   time.Time
}

// Reports describes the quotas without their paths. KindNotLeader.
func (s *Service) Reports() (list []quota.Report, err error) {
	err = s.view(func(t *quota.Table, _ uint64) { list = t.Reports() })
	return list, err
}

func reportToWire(r quota.Report, path []byte) *quotapb.Quota {
	return &quotapb.Quota{Ino: r.Inode, Path: path, UsedBytes: r.UsedBytes, LimitBytes: r.LimitBytes,
		UsedFiles: r.UsedFiles, LimitFiles: r.LimitFiles, Counting: r.Counting}
}

// List implements quotapb.QuotasServer. A caller that may not read files gets no paths, and makes nobody flush.
func (s *Service) List(ctx context.Context, in *quotapb.ListRequest) (*quotapb.ListResponse, error) {
	readsFiles := access.ReadsAllFiles(ctx)
	fresh := in.Fresh && readsFiles
	if fresh {
		if err := s.recall(ctx, 0); err != nil {
			return nil, err
		}
	}
	list, err := s.Reports()
	if err := s.listing.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer s.listing.Release(1)
	maps.DeleteFunc(s.paths, func(_ uint64, p knownPath) bool { return fresh || time.Since(p.at) > pathLife })
	out := &quotapb.ListResponse{}
	for _, r := range list {
		var path []byte
		if readsFiles {
			path = s.pathLocked(ctx, r.Inode)
		}
		out.Quotas = append(out.Quotas, reportToWire(r, path))
	}
	return out, err
}

func (s *Service) pathLocked(ctx context.Context, dir uint64) []byte {
	if _, known := s.paths[dir]; !known {
		if path := sessions.DirectoryPath(ctx, s.replica.ReadLocal, dir); ctx.Err() == nil {
			s.paths[dir] = knownPath{path, time.Now()}
		}
	}
	return s.paths[dir].path
}
