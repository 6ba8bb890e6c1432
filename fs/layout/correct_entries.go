package layout

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"
	"syscall"

	"dfs/fs/internal/correction"
)

// An entry's position has 54 bits of its name's hash. That confirms a name as a checksum would, and finds the entries
// behind a damaged one.

// seedSamples is how many entries are asked for the directory's seed.
const seedSamples = 64

// searchEntries corrects the seed, and returns the readable entries of a damaged directory, encoded without slack. No
// two have the same name or position.
func (d *Dir) searchEntries(inline []byte, stored blockMap) (entries [][]byte) {
	blocks := slices.Sorted(maps.Keys(stored))
	bodies := [][]byte{inline}
	for _, block := range blocks {
		bodies = append(bodies, stored[block][bucketHeader:])
	}
	d.correctSeed(bodies)
	found := d.searchBody(inline, true, nil)
	for _, block := range blocks {
		found = append(found, d.searchBlock(stored[block])...)
	}
	confirmed, names, positions := map[string]bool{}, map[string]bool{}, map[uint64]bool{}
	for _, e := range found {
		if d.confirms(e, e.name()) {
			confirmed[string(e.name())] = true
		}
	}
	for _, e := range found {
		name, position := string(e.name()), e.position()
		if names[name] || confirmed[name] && !d.confirms(e, e.name()) {
			continue
		}
		if !confirmed[name] || positions[position] {
			position = d.base(name)
			for positions[position] && position&sequenceMax < sequenceMax {
				position++
			}
		}
		names[name], positions[position] = true, true
		writeEntry(e, name, e.ino(), position, e.typ())
		entries = append(entries, e)
	}
	return entries
}

func (d *Dir) confirms(e entryView, name []byte) bool {
	return len(name) > 0 && e.position()&^sequenceMax == d.base(string(name))
}

func (d *Dir) owns(block []byte) bool { return binary.LittleEndian.Uint64(block[8:]) == d.In.Ino }

// correctSeed undoes a flipped bit. After greater damage the seed stays, and all names get new positions.
func (d *Dir) correctSeed(bodies [][]byte) {
	var samples []entryView
	for i := 0; i < len(bodies) && len(samples) < seedSamples; i++ {
		entriesOf(bodies[i], func(e entryView) bool {
			samples = append(samples, e)
			return true
		})
	}
	stated := d.In.Dir.Seed
	seed := binary.LittleEndian.AppendUint64(nil, stated)
	fits := func() bool {
		d.In.Dir.Seed = binary.LittleEndian.Uint64(seed)
		return slices.ContainsFunc(samples, func(e entryView) bool { return d.confirms(e, e.name()) })
	}
	if !fits() && !correction.FlipUntil(seed, fits) {
		d.In.Dir.Seed = stated
	}
}

// searchBlock returns the entries of one block. Of a block that may be another directory's, it takes only confirmed ones.
func (d *Dir) searchBlock(b bucketBlock) []entryView {
	if !d.owns(b) {
		return d.searchBody(b[bucketHeader:], false, nil)
	}
	// Removed entries leave their bytes behind the end, so the search stops once the header's counts are all reached.
	found := d.searchBody(b[bucketHeader:], true, func(off, count int) bool {
		return bucketHeader+off >= b.end() && count >= b.count()
	})
	surplus := -b.live()
	for _, e := range found {
		surplus += len(e)
	}
	// A flipped bit in a hole's inode number brings a removed name back. Both counts then show one entry too many.
	live := slices.DeleteFunc(slices.Clone(found), func(e entryView) bool {
		return len(e) == surplus && correction.OneBitApart(e.ino(), 0)
	})
	if len(live) == b.count() {
		return live
	}
	return found
}

// searchBody returns copies of the live entries in body. If own is set, it also takes a well-formed entry that its hash
// does not confirm, where the entry before it says that one begins. done may be nil.
func (d *Dir) searchBody(body []byte, own bool, done func(off, count int) bool) (found []entryView) {
	for off, expected := 0, 0; off+entrySize(1) <= len(body); {
		if done != nil && done(off, len(found)) {
			break
		}
		raw := entryView(body[off:])
		name := d.readName(raw, own && off == expected)
		if name != "" || off == expected {
			expected = off + int(binary.LittleEndian.Uint16(raw[16:]))
		}
		if checkName(name) != nil {
			off += 4 // the alignment of entries
			continue
		}
		off += entrySize(len(name))
		typ := raw.typ()
		if !validType(typ) {
			typ = syscall.S_IFREG // until the next check compares it with the inode
		}
		if ino := raw.ino() & MaxIno; ino != 0 {
			e := make(entryView, entrySize(len(name)))
			writeEntry(e, name, ino, raw.position(), typ)
			found = append(found, e)
		}
	}
	return found
}

// readName returns the name of the entry at the head of raw, or "". If an entry is expected there, it corrects the
// name's length or one flipped bit.
func (d *Dir) readName(raw entryView, expected bool) string {
	room := raw[entryHeader:min(len(raw)&^3, entryHeader+NameMax)]
	name := room[:min(int(raw[18]), len(room))]
	if d.confirms(raw, name) {
		return string(name)
	}
	if !expected {
		return ""
	}
	for n := range len(room) {
		if d.confirms(raw, room[:n+1]) {
			return string(room[:n+1])
		}
	}
	name = bytes.Clone(name)
	length := int(binary.LittleEndian.Uint16(raw[16:]))
	wellFormed := length%4 == 0 && length >= raw.size() && length <= len(raw) && validType(raw.typ())
	if correction.FlipUntil(name, func() bool { return d.confirms(raw, name) }) || wellFormed {
		return string(name)
	}
	return ""
}
