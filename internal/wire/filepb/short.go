package filepb

import "dfs/internal/base/errors"

// WriteMayBeShort is the flag of a WriteRequest whose sender looks at what is missing. Without it a write of which only a
// part was done is an error.
const WriteMayBeShort = 8

// WriteInOrder is the flag of a WriteRequest that must leave no hole. The node waits for earlier writes through the same
// handle to extend the file up to the offset. If they stall or fail, it refuses with KindAgain. The request must carry
// a Once.
const WriteInOrder = 16

// Written is how many bytes of data, all that was sent, were written. KindCorrupt if the answer is none to that.
func (m *WriteResponse) Written(data []byte) (int, error) {
	n := uint64(len(data))
	if missing := m.GetMissing(); missing > 0 && missing >= n {
		return 0, errors.New(errors.KindCorrupt, "the answer to a write of %d bytes says that %d were not written", n, missing)
	}
	return int(n - m.GetMissing()), nil
}
