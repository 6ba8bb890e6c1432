package pooltest

import (
	"encoding/binary"

	"dfs/pool/disk"
	"dfs/pool/poolrpc"
	"dfs/pool/slot"
)

// Slot returns a slot whose blocks differ from those of any other slot or version. None of their sectors is all zeros.
func Slot(ref slot.Ref, mask slot.Mask, version int) *poolrpc.Slot {
	s := poolrpc.NewSlot()
	s.Info = slot.Info{Ref: ref, Ino: 100, Piece: uint64(ref.Slot), Mask: mask}
	for _, block := range mask.All() {
		for at := 0; at < slot.BlockSize; at += 512 {
			binary.LittleEndian.PutUint64(s.Row(block)[at:], uint64(ref.Segment)<<32|uint64(version<<24|ref.Slot<<8|block))
		}
		s.Sums[block] = s.Sum(block, s.Row(block))
	}
	return s
}

// Wrapped is a machine whose open files pass through Wrap, which can count their calls or plant defects.
type Wrapped struct {
	disk.Machine
	Wrap func(name string, f disk.File) disk.File
}

// Open implements disk.Machine.
func (m *Wrapped) Open(path string) (disk.Dir, error) {
	dir, err := m.Machine.Open(path)
	return wrappedDir{dir, m}, err
}

type wrappedDir struct {
	disk.Dir
	machine *Wrapped
}

func (d wrappedDir) Open(name string, create bool) (disk.File, error) {
	f, err := d.Dir.Open(name, create)
	if err != nil {
		return nil, err
	}
	return d.machine.Wrap(name, f), nil
}
