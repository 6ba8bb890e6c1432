package setup

import (
	"bytes"
	"errors"
	"testing"

	"golang.org/x/sys/unix"
)

// badSectors is a file of ones whose bytes from first up to end are unreadable.
type badSectors struct{ first, end int64 }

func (b badSectors) ReadAt(p []byte, at int64) (int, error) {
	if at < b.end && at+int64(len(p)) > b.first {
		return 0, unix.EIO
	}
	return copy(p, bytes.Repeat([]byte{1}, len(p))), nil
}

func TestTheCopySkipsABadSector(t *testing.T) {
	const from = 1 << 20
	got, want := bytes.Repeat([]byte{2}, 5*pageBytes+7), bytes.Repeat([]byte{1}, 5*pageBytes+7)
	clear(want[2*pageBytes : 3*pageBytes])
	r := skippingReader{file: badSectors{first: from + 2*pageBytes + 512, end: from + 2*pageBytes + 1024}}
	must(t, r.read(got, from))
	if !bytes.Equal(got, want) {
		t.Error("the copy has lost more than the sector's page")
	}
}

func TestTheCopyGivesUpOnADeadDisk(t *testing.T) {
	r := skippingReader{file: badSectors{end: 1 << 30}}
	if err := r.read(make([]byte, 2*badPagesMax*pageBytes), 0); !errors.Is(err, unix.EIO) {
		t.Errorf("got %v, want EIO", err)
	}
}
