package blockstore

import (
	"bytes"
	"testing"

	"dfs/internal/base/errors"
	"dfs/pool/slot"
	"dfs/pool/table"
	"dfs/wal"
)

func grantCommand(ses Session) Command {
	return Command{Kind: CmdChangePool, Writer: ses.Writer, Token: ses.Token, Record: table.Encode(
		table.SetSettings{Copies: 2}, table.SetNode{ID: "a"}, table.SetNode{ID: "b"},
		table.SetDisk{ID: 1, Node: "a"}, table.SetDisk{ID: 2, Node: "b"},
		table.CreateSegment{Slots: 8, Disks: []slot.DiskID{1, 2}}, table.GrantSlots{Number: 1, Segment: 1, Count: 2})}
}

func adoption(ses Session, n int, delta int64) Command {
	var events table.Events
	events.Adopt(slot.Ref{Segment: 1, Slot: n}, 64)
	record, cmd := wal.Record{AllocDelta: delta}, write(ses, 1, 11, 0)
	record.Sections.Append(wal.SectionPool, events)
	cmd.Record = record.AppendTo(nil)
	return cmd
}

func TestPoolSection(t *testing.T) {
	p, ses := snapshotScript(t)
	grant := grantCommand(ses)
	p.refused(errors.KindNotSupported, grant)
	p.ok(activation(FeaturePool, ses.Writer))
	p.ok(grant)
	p.refused(errors.KindNoReserve, adoption(ses, 2, 0))
	p.refused(errors.KindNoReserve, adoption(ses, 0, 1<<30))
	p.ok(adoption(ses, 0, 0))
	encoded, later := p.s.Encode(), p.s.EncodeLater()
	golden(t, "command-pool-v1.hex", grant.Encode())
	golden(t, "state-v2-pool.hex", encoded)

	p.ok(Command{Kind: CmdFenceWriter, Writer: ses.Writer, Epoch: 1})
	if s := p.s.Pool().Segment(1); !s.IsLive(0) || s.Free != slot.SetOf(1) || len(p.s.Pool().Grants) > 0 {
		t.Errorf("the fence left %+v", s)
	}
	p.refused(errors.KindDeadWriter, grant)
	if got, err := later(); err != nil || !bytes.Equal(got, encoded) {
		t.Errorf("later entries have changed a checkpoint's state: %v", err)
	}
	if s, err := DecodeState(encoded); err != nil || !bytes.Equal(s.Encode(), encoded) {
		t.Errorf("the state does not survive its encoding: %v", err)
	}
}

func poolRecord(ses Session, seq uint64, events table.Events) Command {
	var record wal.Record
	record.Sections.Append(wal.SectionPool, events)
	cmd := write(ses, 1, seq, 0)
	cmd.Record = record.AppendTo(nil)
	return cmd
}

func TestRevivalNeedsItsFeature(t *testing.T) {
	p, ses := snapshotScript(t)
	p.ok(activation(FeaturePool, ses.Writer))
	p.ok(grantCommand(ses))
	p.ok(adoption(ses, 0, 0))
	var drop, revive table.Events
	drop.Drop(slot.Ref{Segment: 1}, 64)
	revive.Revive(slot.Ref{Segment: 1}, 64)
	p.ok(poolRecord(ses, 12, drop))
	p.refused(errors.KindInvalid, poolRecord(ses, 13, revive))
	p.ok(activation(FeatureRevival, ses.Writer))
	p.ok(poolRecord(ses, 13, revive))
	if s := p.s.Pool().Segment(1); !s.IsLive(0) {
		t.Errorf("the revival left %+v", s)
	}
	encoded, err := p.s.EncodeLater()()
	if err != nil {
		t.Fatal(err)
	}
	loaded, err := DecodeState(encoded)
	if err != nil {
		t.Fatal(err)
	}
	if got := loaded.Pool().Segment(1).Revived; got != p.s.applied {
		t.Errorf("a checkpoint dates the revival at index %d, not %d", got, p.s.applied)
	}
}
