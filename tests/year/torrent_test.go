package year

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"

	"golang.org/x/sys/unix"
)

const (
	torrentDays  = 3
	pieceBytes   = 64 * kib
	piecesDaily  = 24
	torrentBytes = torrentDays * piecesDaily * pieceBytes
)

// torrent allocates a file, and writes each of its pieces once, in random order and over several days.
type torrent struct {
	*files
	random  *rand.Rand
	name    string
	data    []byte
	missing []int // the pieces to come
	// replacedBefore is drivesReplaced at the fallocate. Any further lost disk voids the promise of room.
	replacedBefore int64
}

func (t *torrent) work(day int) error {
	if day%torrentDays == 0 {
		if err := t.begin(day); err != nil {
			return err
		}
	}
	if len(t.missing) == 0 {
		return nil
	}
	defer t.expect(t.name, t.data)
	return t.edit(t.server, t.name, func(file *os.File) error {
		for range piecesDaily {
			if err := t.writePiece(file); err != nil {
				return err
			}
		}
		return nil
	})
}

// begin removes the last download, and allocates the next.
func (t *torrent) begin(day int) error {
	t.missing = nil
	old, _ := t.list(torrentsDir)
	for _, name := range old {
		if err := t.remove(t.server, name); err != nil {
			return err
		}
	}
	t.name = fmt.Sprintf("%s/%06d.iso", torrentsDir, day)
	t.replacedBefore = t.drivesReplaced.Load()
	return t.edit(t.server, t.name, func(file *os.File) error {
		err := t.demand(t.server, torrentBytes, func() error {
			return os.NewSyscallError("fallocate", unix.Fallocate(int(file.Fd()), 0, 0, torrentBytes))
		})
		if errors.Is(err, errRefused) { // the file may have any size now
			return t.remove(t.server, t.name)
		}
		t.data = make([]byte, torrentBytes)
		t.missing = t.random.Perm(torrentBytes / pieceBytes)
		return err
	})
}

func (t *torrent) writePiece(file *os.File) error {
	offset := t.missing[0] * pieceBytes
	t.missing = t.missing[1:]
	piece := noise(t.random, pieceBytes)
	return t.demand(t.server, 0, func() error {
		written, err := pwriteAll(file, piece, offset)
		copy(t.data[offset:], piece[:written])
		if err != nil && t.drivesLost.Load() == t.replacedBefore {
			// Without %w, demand does not accept this ENOSPC.
			return fmt.Errorf("the first write into allocated space has failed, and no disk was lost: %v", err)
		}
		return err
	})
}
