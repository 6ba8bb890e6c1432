package blockstore

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"dfs/internal/base/errors"
)

var snapshotTime = time.Unix(1_700_000_000, 5)

// snapshotScript returns a store of 100 blocks, of which a writer has filled 10 in its records 1 to 10.
func snapshotScript(t *testing.T) (*script, Session) {
	p := newScript(t)
	ses := p.open(1)
	p.ok(activation(FeatureSnapshots, ses.Writer))
	p.ok(Command{Kind: CmdSetSetting, Name: SettingCapacityBlocks, Value: 100})
	p.ok(Command{Kind: CmdBeginEpoch, Epoch: 1})
	p.attach(ses, 1)
	p.ok(numbered(CmdReserve, ses, 1, 10))
	for seq := range uint64(10) {
		p.ok(write(ses, 1, seq+1, 1))
	}
	return p, ses
}

func TestSnapshotTable(t *testing.T) {
	newScript(t).refused(errors.KindNotSupported, CreateSnapshotCommand("a", snapshotTime))

	p, _ := snapshotScript(t)
	first := p.ok(CreateSnapshotCommand("a", snapshotTime)).Index
	if again := p.ok(CreateSnapshotCommand("a", snapshotTime)).Index; again != first {
		t.Errorf("a repeated command gave view %d, the first one %d", again, first)
	}
	if s := p.s.Snapshots(); len(s) != 1 || s[0].View != View(first) || s[0].UsedBlocks != 10 || s[0].NextWriter != 2 {
		t.Errorf("snapshots: %+v", s)
	}
	p.refused(errors.KindExist, CreateSnapshotCommand("a", snapshotTime.Add(1)))
	p.refused(errors.KindNameTooLong, CreateSnapshotCommand(strings.Repeat("x", SnapshotNameBytesMax+1), snapshotTime))
	for _, name := range []string{"", ".", "..", "a/b", "a\n", "\x1b[2J", "\u009b", "\xff", " a"} {
		p.refused(errors.KindInvalid, CreateSnapshotCommand(name, snapshotTime))
	}
	for i := 1; i < SnapshotsMax; i++ {
		p.ok(CreateSnapshotCommand(fmt.Sprint("früh ", i), snapshotTime))
	}
	p.refused(errors.KindTooManyFiles, CreateSnapshotCommand("one more", snapshotTime))
	p.ok(DeleteSnapshotCommand(View(first)))
	p.ok(DeleteSnapshotCommand(View(first)))
	p.ok(CreateSnapshotCommand("a", snapshotTime))
}

func TestHeldIsChargedAndSettled(t *testing.T) {
	p, ses := snapshotScript(t)
	want := func(held uint64, free int64) {
		t.Helper()
		if got := p.s.Headroom().Free; p.s.Held() != held || got != free {
			t.Fatalf("%d blocks held and %d free, want %d and %d", p.s.Held(), got, held, free)
		}
	}
	p.ok(write(ses, 1, 11, 0))
	want(0, Unlimited.Free)

	p.ok(CreateSnapshotCommand("a", snapshotTime))
	p.ok(write(ses, 1, 12, 0))
	p.ok(write(ses, 1, 13, -3)) // one block is overwritten and three are freed
	want(5, 88)
	p.refused(errors.KindNoSpace, numbered(CmdReserve, ses, 2, 89))

	measured := HeldMeasurement{Blocks: 2, Charged: p.s.Charged()}
	p.ok(write(ses, 1, 14, 0)) // after the measurement, so its charge stays
	p.ok(SetHeldCommand(measured))
	want(3, 90)
	p.refused(errors.KindInvalid, SetHeldCommand(HeldMeasurement{Charged: p.s.Charged() + 1}))

	p.ok(numbered(CmdReserve, ses, 3, 90))
	p.ok(write(ses, 1, 15, 0)) // a record is never refused for an overwrite
	want(4, -1)
}

func TestInodeNumbersLeaveRoomForViews(t *testing.T) {
	p, ses := snapshotScript(t)
	p.s.nextInode = 1<<48 - 1
	p.ok(numbered(CmdTakeInodes, ses, 2, 1))
	p.refused(errors.KindNoSpace, numbered(CmdTakeInodes, ses, 3, 1))
}

func TestSnapshotsGolden(t *testing.T) {
	p, ses := snapshotScript(t)
	create := CreateSnapshotCommand("monday", snapshotTime)
	p.ok(create)
	p.ok(write(ses, 1, 11, 0))
	golden(t, "command-snapshot-v1.hex", create.Encode())
	encoded := p.s.Encode()
	golden(t, "state-v2-snapshots.hex", encoded)
	if s, err := DecodeState(encoded); err != nil || !bytes.Equal(s.Encode(), encoded) {
		t.Errorf("the state does not survive its encoding: %v", err)
	}
}
