package format

import (
	"maps"
	"math"
	"slices"

	"dfs/internal/base/fields"
)

// Finding is the result of reading an object back.
type Finding struct {
	Round   uint32 // counts the verifications from 1 on, so that no clock is needed
	Damaged bool
}

// Checks holds the last finding for each copy that has been read back.
type Checks map[Name]Finding

// Encode returns the object. Each finding has the kind, second, number and id of its name, then round and damaged.
func (c Checks) Encode(name Name) []byte {
	b := Begin(nil)
	for _, n := range slices.SortedFunc(maps.Keys(c), Name.Compare) {
		b = fields.Append(b, uint64(n.Kind), fields.Bit(n.Second), uint64(n.Number), uint64(n.ID),
			uint64(c[n].Round), fields.Bit(c[n].Damaged))
	}
	return Seal(name, b)
}

// DecodeChecks is the reverse of Checks.Encode.
func DecodeChecks(name Name, b []byte) (Checks, error) {
	return decode(name, b, func(r *fields.Reader) Checks {
		c := Checks{}
		for r.More() {
			n := Name{Kind(r.UpTo(uint64(KindRoot))), r.Bool(), uint32(r.UpTo(math.MaxInt32)), ID(r.Uint())}
			c[n] = Finding{uint32(r.UpTo(math.MaxInt32)), r.Bool()}
		}
		return c
	})
}
