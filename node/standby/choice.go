package standby

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"strings"

	"dfs/blockstore"
	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/wire/poolpb"
	"dfs/node/catalog"
	"dfs/pool"
	"dfs/pool/slot"
)

// choice has the values of dfs pool set --standby and --fast-commits. With the zero value, the node chooses the disk.
type choice struct {
	Off  bool        `json:"off,omitempty"`
	Disk slot.DiskID `json:"disk,string,omitempty"`

	FastCommits bool `json:"fast_commits,omitempty"`
}

var choiceKind = catalog.Kind[choice]{Prefix: "pool/standby", Magic: "dfs-standby-choice", Format: 1,
	Remedy: "dfs pool set --standby auto replaces it"}

// Set serves a request on the leader.
func (m *Manager) Set(ctx context.Context, in *poolpb.PlaceStandbyRequest) (notes []string, err error) {
	s := m.observe()
	c := s.choice
	if in.Place != "" {
		c.Off, c.Disk = in.Place == pool.StandbyOff, 0
	}
	switch in.Place {
	case "", pool.StandbyAuto:
	case pool.StandbyOff:
		if s.isLone {
			notes = []string{"without a standby, the names of all files are lost with the store's disk, unless that has a mirror or a backup"}
		}
	default:
		if c.Disk, err = m.findDisk(s, in.Place); err != nil {
			return nil, err
		}
	}
	if in.FastCommits != nil {
		c.FastCommits = in.GetFastCommits()
	}
	if in.GetFastCommits() && s.isLone && !s.isMirrored {
		notes = append(notes, "if the store's disk dies, the last changes are now lost, even those that fsync has confirmed")
	}
	if in.DryRun {
		return notes, nil
	}
	defer chans.Wake(m.wake)
	return notes, choiceKind.Put(ctx, m.opt.Replica, "", c, blockstore.AnyVersion)
}

// Await returns when the changes so far may be acknowledged. It is for the owner's changes of the pool's table.
func (m *Manager) Await(ctx context.Context) error {
	return m.opt.Source.Await(ctx, m.opt.Replica.Applied())
}

// findDisk takes a disk's path or id.
func (m *Manager) findDisk(s *situation, where string) (slot.DiskID, error) {
	if !s.isLone {
		return 0, errors.New(errors.KindInvalid, "a cluster with several voters keeps no standby, because each voter has the store")
	}
	i := slices.IndexFunc(s.disks, func(p poolDisk) bool {
		return p.Path == filepath.Clean(where) || strings.EqualFold(p.ID.String(), where)
	})
	if i < 0 {
		return 0, errors.New(errors.KindNotExist, "the store's node has no pool disk %.200q: give one from dfs disk ls, or auto or off", where)
	}
	p := s.disks[i]
	m.mu.Lock()
	defer m.mu.Unlock()
	reason := p.obstacle()
	if hasOne := m.find(func(sb *standby) bool { return sb.DiskID == p.ID && !sb.isObsolete() }) != nil; !hasOne {
		reason = cmp.Or(reason, p.shortage(true))
	}
	if reason != "" {
		return 0, errors.New(errors.KindInvalid, "the standby cannot go there, and nothing was changed: %s", reason)
	}
	return p.ID, nil
}
