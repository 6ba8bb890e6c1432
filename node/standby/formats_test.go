package standby

import (
	"path/filepath"
	"testing"

	"dfs/pool/slot"
	"dfs/tests/support/expect"
	"dfs/tests/support/golden"
)

func TestGoldenChoice(t *testing.T) {
	for name, sample := range map[string]choice{"choice-v1-disk.hex": {Disk: 7}, "choice-v1-off.hex": {Off: true}} {
		stored := expect.Value(choiceKind.Encode(sample))
		golden.Check(t, name, stored)
		if got, err := choiceKind.Decode(stored); got != sample {
			t.Errorf("read back %+v: %v", got, err)
		}
	}
}

func TestGoldenMemoryOfWhatWasSent(t *testing.T) {
	m := memory{dir: t.TempDir(), sent: map[slot.DiskID]uint64{7: stillSending, 8: 100}}
	expect.NoError(t, m.store(diskRef{DiskID: 7, Path: "/srv/disk1"}))
	golden.Check(t, "standby-json-v1-sent.hex", []byte(expect.ReadFile(t, filepath.Join(m.dir, memoryName))))
}

func TestGoldenMemory(t *testing.T) {
	m := memory{dir: t.TempDir()}
	expect.NoError(t, m.store(diskRef{DiskID: 7, Path: "/srv/disk1"}))
	golden.Check(t, "standby-json-v1.hex", []byte(expect.ReadFile(t, filepath.Join(m.dir, memoryName))))
}
