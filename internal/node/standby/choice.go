package standby

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"strings"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/node/catalog"
	"dfs/internal/pool"
	"dfs/internal/pool/slot"
)

// choice is the value of dfs pool set --standby. With the zero value, the node chooses the disk.
type choice struct {
	Off  bool        `json:"off,omitempty"`
	Disk slot.DiskID `json:"disk,string,omitempty"`
}

var choiceKind = catalog.Kind[choice]{Prefix: "pool/standby", Magic: "dfs-standby-choice", Format: 1,
	Remedy: "dfs pool set --standby auto replaces it"}

// Place serves poolpb.PlaceStandbyRequest, on the leader.
func (m *Manager) Place(ctx context.Context, where string, dryRun bool) (notes []string, err error) {
	s := m.observe()
	c := choice{Off: where == pool.StandbyOff}
	switch {
	case c.Off && s.isLone:
		notes = []string{"without a standby, the names of all files are lost with the store's disk, unless that has a mirror or a backup"}
	case !c.Off && where != pool.StandbyAuto:
		if c.Disk, err = m.findPlace(s, where); err != nil {
			return nil, err
		}
	}
	if dryRun {
		return notes, nil
	}
	return notes, choiceKind.Put(ctx, m.opt.Replica, "", c, blockstore.AnyVersion)
}

// findPlace takes a disk's path or id.
func (m *Manager) findPlace(s *situation, where string) (slot.DiskID, error) {
	if !s.isLone {
		return 0, errors.New(errors.KindInvalid, "a cluster with several voters keeps no standby, because each voter has the store")
	}
	i := slices.IndexFunc(s.places, func(p place) bool {
		return p.Path == filepath.Clean(where) || strings.EqualFold(p.ID.String(), where)
	})
	if i < 0 {
		return 0, errors.New(errors.KindNotExist, "the store's node has no pool disk %.200q: give one from dfs disk ls, or auto or off", where)
	}
	p := s.places[i]
	m.mu.Lock()
	defer m.mu.Unlock()
	reason := p.obstacle()
	if hasOne := m.find(func(sb *standby) bool { return sb.Disk == p.ID && !sb.isObsolete() }) != nil; !hasOne {
		reason = cmp.Or(reason, p.shortage(true))
	}
	if reason != "" {
		return 0, errors.New(errors.KindInvalid, "the standby cannot go there, and nothing was changed: %s", reason)
	}
	return p.ID, nil
}
