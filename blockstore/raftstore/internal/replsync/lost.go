package replsync

import (
	"slices"

	"dfs/blockstore"
	"dfs/wal"
)

// lostBlocksMax bounds the list, and with it the writes of scrub.json that failing reads cause.
const lostBlocksMax = 100

// lostBlocks lists the blocks of the live view that are damaged on every member. A read or a scrub adds a block.
// A write does not look at the list, so an overwritten block stays listed until a scrub begins or ends.
type lostBlocks struct {
	dev   blockstore.Device
	state *scrubFile
}

// add ignores a block whose damaged version only snapshots have.
func (l lostBlocks) add(block wal.Addr) {
	fits := func(list []wal.Addr) bool { return len(list) < lostBlocksMax && !slices.Contains(list, block) }
	if !fits(l.state.get().Lost) || l.isReadable(block) {
		return
	}
	l.state.update(func(state *scrubState) {
		if fits(state.Lost) {
			state.Lost = append(slices.Clone(state.Lost), block)
		}
	})
}

// recheck removes the blocks that were repaired, overwritten or freed.
func (l lostBlocks) recheck() {
	for _, block := range l.state.get().Lost {
		l.recheckOne(block)
	}
}

func (l lostBlocks) recheckOne(block wal.Addr) {
	if !slices.Contains(l.state.get().Lost, block) || !l.isReadable(block) {
		return
	}
	l.state.update(func(state *scrubState) {
		state.Lost = slices.DeleteFunc(slices.Clone(state.Lost), func(a wal.Addr) bool { return a == block })
	})
}

func (l lostBlocks) isReadable(block wal.Addr) bool {
	var present [1]byte
	span := wal.Span{VDisk: block.VDisk, Block: block.Block, Count: 1}
	bad, err := l.dev.At(blockstore.Live).Read(span, make([]byte, wal.BlockSize), present[:])
	return err == nil && len(bad) == 0
}

// LostBlocks returns some or all of the live view's blocks that are known to be damaged on every member.
func (s *Scrubber) LostBlocks() []wal.Addr { return slices.Clone(s.state.get().Lost) }

func (s *Scrubber) lost() lostBlocks { return lostBlocks{s.dev, s.state} }
