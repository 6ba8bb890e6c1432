package table

import (
	"slices"

	"dfs/internal/base/errors"
	"dfs/pool/slot"
)

// DomainOf names a disk's failure domain. Shards in one domain count as one.
func (s Settings) DomainOf(d Disk) string {
	if s.Home != "" {
		return d.ID.String()
	}
	return d.Node
}

// IsOutside reports whether the pool has a home node, and the disk is on another node.
func (s Settings) IsOutside(d Disk) bool { return s.Home != "" && d.Node != s.Home }

// Uses reports whether a disk is to hold shards. Any other disk takes none, and its shards move away.
func (s Settings) Uses(d Disk) bool { return d.State != DiskDraining && !s.IsOutside(d) }

// Domains is a division of a table's disks into failure domains.
type Domains struct {
	table    *Table
	areDisks bool
}

// domain has only one of its fields set. Unlike a name, it takes no memory.
type domain struct {
	node string
	disk slot.DiskID
}

// Domains returns the failure domains that the settings ask for.
func (t *Table) Domains() Domains { return Domains{table: t, areDisks: t.Home != ""} }

// AcrossDisks makes each disk a failure domain.
func (t *Table) AcrossDisks() Domains { return Domains{table: t, areDisks: true} }

// AcrossNodes makes each node a failure domain.
func (t *Table) AcrossNodes() Domains { return Domains{table: t} }

// DomainsOf returns the domains in which a lack of shards is damage. A segment that a switch has yet to convert is sound
// if its shards are on different disks.
func (t *Table) DomainsOf(s *Segment) Domains {
	if t.IsMisplaced(s) {
		return t.AcrossDisks()
	}
	return t.Domains()
}

func (d Domains) of(id slot.DiskID) domain {
	if d.areDisks {
		return domain{disk: id}
	}
	if i, found := d.table.findDisk(id); found {
		return domain{node: d.table.Disks[i].Node}
	}
	return domain{}
}

// IsMisplaced reports whether a switch has yet to convert a segment: it has a copy outside the home node, or two copies
// of one layout in one failure domain.
func (t *Table) IsMisplaced(s *Segment) bool {
	if !t.Switching {
		return false
	}
	domains := t.Domains()
	for i, c := range s.Copies {
		isNeighbour := func(other Copy) bool {
			return other.Shard.Width() == c.Shard.Width() && domains.of(other.Disk) == domains.of(c.Disk)
		}
		if d, _ := t.Disk(c.Disk); t.IsOutside(d) || slices.ContainsFunc(s.Copies[:i], isNeighbour) {
			return true
		}
	}
	return false
}

// EndSwitch records that no segment is misplaced. From then on, two shards in one failure domain are damage.
type EndSwitch struct{}

func (EndSwitch) appendTo(b []byte) []byte { return append(b, changeEndSwitch) }

func (EndSwitch) apply(t *Table, _ Entry) error {
	if slices.ContainsFunc(t.Segments, t.IsMisplaced) {
		return errors.New(errors.KindAgain, "the switch has segments left to convert")
	}
	t.Switching = false
	return nil
}
