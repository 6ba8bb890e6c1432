package seglog

import (
	"testing"

	"dfs/tests/support/smalldisk"
)

// A failed write leaves clean pages in the cache that the disk lacks. If the next process took them for entries, it
// would append behind a gap, and the next power cut would lose acknowledged entries.
func TestRecoveryReadsTheDiskBelowEncryption(t *testing.T) {
	disk := smalldisk.NewEncrypted(t, "16M")
	l := mustOpen(t, disk.Dir, still())
	appendN(t, l, 1, 3, 1, 100)
	appendN(t, l, 4, 4, 1, 100)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	const secondGroup = 2 * Block
	disk.Rot(segFiles(t, disk.Dir)[0], secondGroup)

	l = mustOpen(t, disk.Dir, still())
	bounds(t, l, 1, 3)
	check(t, l, 1, 3, 1, 100)
}
