package format

import (
	"math"
	"slices"

	"dfs/backup/archive"
	"dfs/blockstore"
	"dfs/internal/base/fields"
)

// Manifest names a repository's backups, because a listing may omit some.
type Manifest struct {
	Revision uint64 // counts the changes from 1 on
	Coverage Coverage
	Members  []Member // by ascending name
	// Removed has the roots that the last prune set out to delete. They are no backups, even if they still exist.
	Removed []Name
}

// Coverage says whether a manifest names every backup.
type Coverage uint8

// The numbers are part of the stored format.
const (
	// Unproven is read like Unconfirmed, but never written. Release 0.4 stored it.
	Unproven Coverage = iota
	// Exhaustive says that there is no other backup. So an object that no member needs is a leftover.
	Exhaustive
	// Unconfirmed says that the members come from listings, which may have omitted a backup. Only the user can rule
	// that out.
	Unconfirmed
)

// Member is what must be known of a backup even while its root cannot be read.
type Member struct {
	Name    Name
	Cluster string // that made the backup; empty if the root has never been read
	// Series is the cluster whose retention applies: Cluster, or one that has continued its file system.
	Series     string
	Snapshot   archive.Point
	Incomplete bool
	// BesideGap is part of the stored format, and has no effect.
	BesideGap bool
}

// Ensure returns the member with a name, and adds it first if there is none.
func (m *Manifest) Ensure(n Name) *Member {
	i, found := slices.BinarySearchFunc(m.Members, n, func(b Member, n Name) int { return b.Name.Compare(n) })
	if !found {
		m.Members = slices.Insert(m.Members, i, Member{Name: n})
	}
	return &m.Members[i]
}

// Describe fills a member in from its root.
func (b *Member) Describe(root *Root) {
	b.Cluster, b.Series = root.Header.Cluster, root.Header.Cluster
	b.Snapshot = root.Header.Snapshot
	b.Incomplete = root.Incomplete()
}

// Series returns the members by their Series, oldest first.
func (m Manifest) Series() map[string][]Member {
	series := map[string][]Member{}
	for _, b := range m.Members {
		series[b.Series] = append(series[b.Series], b)
	}
	return series
}

// Interleaved returns the newest series, and all that have got a backup since it began. It skips unread members.
func (m Manifest) Interleaved() (all [][]Member) {
	series := m.Series()
	delete(series, "")
	for _, b := range slices.Backward(m.Members) {
		if len(all) > 0 && b.Name.Compare(all[0][0].Name) < 0 {
			break
		}
		if members, isNew := series[b.Series]; isNew {
			all = append(all, members)
			delete(series, b.Series)
		}
	}
	return all
}

// Encode returns the object:
//
//	revision, coverage
//	members: each with number, id, snapshot index and time, incomplete, beside a gap, and a bit that says whether
//	         cluster and series follow. Otherwise they are those of the previous member.
//	removed: each with number and id
func (m Manifest) Encode(n Name) []byte {
	b := fields.Append(Begin(nil), m.Revision, uint64(m.Coverage), uint64(len(m.Members)))
	var previous Member
	for _, e := range m.Members {
		differs := e.Cluster != previous.Cluster || e.Series != previous.Series
		b = fields.Append(b, uint64(e.Name.Number), uint64(e.Name.ID), uint64(e.Snapshot.View),
			uint64(e.Snapshot.UnixNano), fields.Bit(e.Incomplete), fields.Bit(e.BesideGap), fields.Bit(differs))
		if differs {
			b = fields.AppendString(fields.AppendString(b, e.Cluster), e.Series)
		}
		previous = e
	}
	b = fields.Append(b, uint64(len(m.Removed)))
	for _, root := range m.Removed {
		b = fields.Append(b, uint64(root.Number), uint64(root.ID))
	}
	return Seal(n, b)
}

// DecodeManifest is the reverse of Manifest.Encode.
func DecodeManifest(n Name, b []byte) (Manifest, error) {
	return decode(n, b, func(r *fields.Reader) Manifest {
		m := Manifest{Revision: r.UpTo(math.MaxInt64), Coverage: Coverage(r.UpTo(uint64(Unconfirmed)))}
		var previous Member
		m.Members = fields.List(r, ObjectBytesMax, func(r *fields.Reader) Member {
			e := Member{
				Name:       readRootName(r),
				Snapshot:   archive.Point{View: blockstore.View(r.Uint()), UnixNano: int64(r.Uint())},
				Incomplete: r.Bool(),
				BesideGap:  r.Bool(),
				Cluster:    previous.Cluster,
				Series:     previous.Series,
			}
			if r.Bool() {
				e.Cluster, e.Series = r.String(textLenMax), r.String(textLenMax)
			}
			require(r, previous.Name.Compare(e.Name) < 0)
			previous = e
			return e
		})
		m.Removed = fields.List(r, ObjectBytesMax, readRootName)
		return m
	})
}

func readRootName(r *fields.Reader) Name {
	return Name{Kind: KindRoot, Number: uint32(r.UpTo(math.MaxInt32)), ID: ID(r.Uint())}
}
