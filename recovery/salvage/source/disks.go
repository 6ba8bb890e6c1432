package source

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"

	"dfs/internal/base/errors"
	"dfs/pool/disk"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// poolDisk is a disk with the path that the user has given.
type poolDisk struct {
	*disk.Offline
	path string
	data string // the directory that has the copies
	dir  os.FileInfo
}

func (s *Source) openDisk(path string) error {
	data, err := s.unlock(path)
	if err != nil {
		return err
	}
	info, err := os.Stat(data)
	if err != nil || slices.ContainsFunc(s.Pool.disks, func(d poolDisk) bool { return os.SameFile(d.dir, info) }) {
		return err
	}
	opened, err := disk.OpenOffline(data)
	if errors.Is(err, errors.KindBusy) {
		return errInUse(path)
	} else if err != nil {
		return err
	}
	s.closeLater(opened)
	d := poolDisk{opened, path, data, info}
	if err := s.checkLabel(d); err != nil {
		return err
	}
	s.Pool.add(d)
	return nil
}

func (s *Source) checkLabel(d poolDisk) error {
	original := slices.IndexFunc(s.Pool.disks, func(other poolDisk) bool { return other.Label.ID == d.Label.ID })
	switch {
	case d.LabelErr == nil && original >= 0:
		s.opt.Warnf("%s and %s have the same label, so one is a clone of the other; both are read",
			s.Pool.disks[original].path, d.path)
	case d.LabelErr == nil:
	case len(d.Copies) > 0:
		s.opt.Warnf("the label of %s is unreadable (%v); the disk is taken to belong to the others", d.path, d.LabelErr)
	case exists(d.data, "node.json"):
		return errors.New(errors.KindInvalid, "%s is a node's data directory; give a member's with --store", d.path)
	default:
		return errors.New(errors.KindNotExist, "%s is no pool disk: it has neither a readable label.json nor pool data; "+
			"if a disk belongs there, mount it", d.path)
	}
	return nil
}

// warnOfNewerDisk compares the disks with the store's table.
func (s *Source) warnOfNewerDisk() {
	isAhead := func(d poolDisk) bool { return s.Pool.isNewer(d, s.Store.State.Pool(), s.Store.Log.Newest.Index) }
	if i := slices.IndexFunc(s.Pool.disks, isAhead); i >= 0 {
		s.opt.Warnf("the pool disk %s has newer data than the store %s, which is therefore stale; another member's store "+
			"may have later files", s.Pool.disks[i].path, s.opt.Store)
	}
}

func (s *Source) refuseForeignDisks(storePath string) error {
	tab := s.Store.State.Pool()
	for _, d := range s.Pool.disks {
		isOwn := d.Label.Cluster == s.Store.Log.Cluster || slices.Contains(tab.Clusters, d.Label.Cluster)
		if d.LabelErr == nil && !isOwn {
			return errors.New(errors.KindForeign, "the pool disk %s belongs to cluster %s, and the store %s to cluster %s; "+
				"leave that disk out", d.path, d.Label.Cluster, storePath, s.Store.Log.Cluster)
		}
	}
	return nil
}

func (s *Source) warnOfAbsentDisks() {
	var absent []string
	for _, listed := range s.Store.State.Pool().Disks {
		if !slices.ContainsFunc(s.Pool.disks, func(d poolDisk) bool { return d.Label.ID == listed.ID }) {
			absent = append(absent, fmt.Sprintf("%s of node %s", listed.Path, listed.Node))
		}
	}
	if absent != nil {
		s.opt.Warnf("the pool also has these disks, which may have what is missing: %s", strings.Join(absent, ", "))
	}
}

// isNewer reports whether a disk has a copy or a slot that an entry after lastIndex has granted.
func (p *Pool) isNewer(d poolDisk, tab *table.Table, lastIndex uint64) bool {
	last := slot.Stamp{Timeline: tab.Timeline, Index: lastIndex}
	return slices.ContainsFunc(d.Copies, func(c disk.OfflineCopy) bool {
		if c.ID.Compare(last) > 0 {
			return true
		}
		segment := tab.Segment(c.Segment)
		if segment == nil || !segment.Open() {
			return false
		}
		return slices.ContainsFunc(p.summaryOf(c), func(held slot.Info) bool { return held.Slot >= segment.Next })
	})
}

// checkOneCluster is refuseForeignDisks without a store. A label has the cluster's id of its day, and a recovery changes that id.
// So disks with different ids belong together if a slot on both proves it.
func (p *Pool) checkOneCluster() error {
	rest := slices.DeleteFunc(slices.Clone(p.disks), func(d poolDisk) bool { return d.LabelErr != nil })
	if len(rest) == 0 {
		return nil
	}
	own, rest := rest[:1:1], rest[1:]
	for len(rest) > 0 {
		i := slices.IndexFunc(rest, func(d poolDisk) bool {
			return slices.ContainsFunc(own, func(other poolDisk) bool { return p.areRelated(d, other) })
		})
		if i < 0 {
			return errors.New(errors.KindForeign, "the pool disk %s belongs to cluster %s, and %s to cluster %s; salvage "+
				"each cluster's disks by themselves", own[0].path, own[0].Label.Cluster, rest[0].path, rest[0].Label.Cluster)
		}
		own = append(own, rest[i])
		rest = slices.Delete(rest, i, i+1)
	}
	return nil
}

func (p *Pool) areRelated(d, other poolDisk) bool {
	if d.Label.Cluster == other.Label.Cluster {
		return true
	}
	for _, own := range d.Copies {
		for _, theirs := range other.Copies {
			isAfterRecovery := max(own.ID.Timeline, theirs.ID.Timeline) > 0
			if own.Segment == theirs.Segment && isAfterRecovery && p.shareSlot(own, theirs) {
				return true
			}
		}
	}
	return false
}

// shareSlot reports whether the first slot that both copies hold has the same content.
func (p *Pool) shareSlot(a, b disk.OfflineCopy) bool {
	inB := p.summaryOf(b)
	for _, held := range p.summaryOf(a) {
		if slices.Contains(inB, held) {
			first, second := headOf(a, held.Slot), headOf(b, held.Slot)
			return first.HasHead && second.HasHead && first.Head.SameSlot(&second.Head)
		}
	}
	return false
}

func headOf(c disk.OfflineCopy, n int) disk.Remains {
	r, err := c.Open()
	if err != nil {
		return disk.Remains{}
	}
	defer func() { _ = r.Close() }()                            // it was only read
	found, _ := r.ReadRows(n, 0, make([]byte, disk.ImageBytes)) // without a head after an error
	return found
}

// Labels returns the disks' labels, by id. An unreadable one is zero.
func (p *Pool) Labels() (labels []disk.Label) {
	for _, d := range p.disks {
		labels = append(labels, d.Label)
	}
	slices.SortFunc(labels, func(a, b disk.Label) int { return cmp.Compare(a.ID, b.ID) })
	return labels
}
