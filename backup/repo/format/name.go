package format

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Kind is a kind of object.
type Kind uint8

// The kinds of object. Their numbers are stored.
const (
	KindConfig Kind = iota
	KindPack
	KindIndex
	KindRoot
	KindNote
	KindChecks
	KindLock
	KindManifest
	KindMark // shares a directory, because releases up to 0.6 refuse a job for a repository with a further one
)

var dirs = []string{".", "packs", "index", "roots", "notes", "checks", "locks", ".", "checks"}

// Dir returns the directory of the objects of this kind.
func (k Kind) Dir() string { return dirs[k] }

// ID tells the objects of one kind apart. IDs are random, so no name is used twice.
type ID uint64

// NewID returns an ID that is not 0.
func NewID() ID {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	return ID(max(le.Uint64(b[:]), 1))
}

// Name identifies an object.
type Name struct {
	Kind   Kind
	Second bool   // the second copy, which has the same bytes as the first
	Number uint32 // of a root, or of a note; both count up. Of a mark: its Mark
	ID     ID
}

const (
	secondSuffix   = ".2"
	rootRandomBits = 24
)

// NewRootName returns the name for a backup. The ID starts with the time, so retention can place a damaged root.
func NewRootName(number uint32, taken time.Time) Name {
	id := ID(max(taken.Unix(), 0))<<rootRandomBits | NewID()>>(64-rootRandomBits)
	return Name{Kind: KindRoot, Number: number, ID: id}
}

// Time returns when the snapshot of a root was taken, to the second.
func (n Name) Time() time.Time { return time.Unix(int64(n.ID>>rootRandomBits), 0) }

// Copy returns the name of the object's first or second copy.
func (n Name) Copy(second bool) Name {
	n.Second = second
	return n
}

// Compare orders names by kind, then by number.
func (n Name) Compare(o Name) int {
	if c := cmp.Or(cmp.Compare(n.Kind, o.Kind), cmp.Compare(n.Number, o.Number), cmp.Compare(n.ID, o.ID)); c != 0 {
		return c
	}
	return cmp.Compare(n.suffix(), o.suffix())
}

func (n Name) suffix() string {
	if n.Second {
		return secondSuffix
	}
	return ""
}

// String returns the object's path in the target.
func (n Name) String() string {
	base := fmt.Sprintf("%016x", n.ID)
	switch n.Kind {
	case KindConfig:
		base = "config"
	case KindManifest:
		// Release 0.3 does not maintain the manifest, but deletes a file of this name before it changes any root.
		return "config.manifest" + n.suffix() + ".tmp"
	case KindPack:
		base = base[:1] + "/" + base // a directory of FAT32 holds about 20,000 such names
	case KindRoot, KindNote, KindMark:
		base = fmt.Sprintf("%06d-%s", n.Number, base)
	}
	return path.Join(n.Kind.Dir(), base) + n.suffix()
}

// ParseName accepts exactly the results of Name.String.
func ParseName(text string) (n Name, ok bool) {
	for _, n := range []Name{{Kind: KindManifest}, {Kind: KindManifest, Second: true}} {
		if n.String() == text {
			return n, true
		}
	}
	dir, _, _ := strings.Cut(text, "/")
	base, second := strings.CutSuffix(path.Base(text), secondSuffix)
	number, id, numbered := strings.Cut(base, "-")
	if !numbered {
		number, id = "0", base
	}
	// The last comparison catches what does not parse.
	parsedNumber, _ := strconv.ParseUint(number, 10, 31)
	parsedID, _ := strconv.ParseUint(id, 16, 64)
	n = Name{Kind(max(slices.Index(dirs, dir), 0)), second, uint32(parsedNumber), ID(parsedID)}
	if n.Kind == KindChecks && numbered {
		n.Kind = KindMark
	}
	return n, n.String() == text
}

// Stored describes an object that a backup needs.
type Stored struct {
	Name  Name  // of the first copy
	Size  int64 // 0 if it is not known
	Twice bool
}

// Copies returns the names under which the object is stored.
func (s Stored) Copies() []Name {
	if s.Twice {
		return []Name{s.Name, s.Name.Copy(true)}
	}
	return []Name{s.Name}
}
