# Violations of the pool's rules 1 to 5, and of its parity rules 1 to 6. scripts/plant.sh reads this file.

# A node acknowledges a Put without a sync.
plant put-without-sync node/storage TestAnAcknowledgedPutSurvivesAPowerLoss
violates TestPoolSimulation 'rule 1'
edit node/storage/serve.go 'return k.disk.Sync(' 'if PLANTED { return nil }; @'

# The mover abandons some moves and reuses their slots, and a disk accepts other bytes.
plant slot-written-twice pool/disk TestASlotIsWrittenOnce
violates TestPoolSimulation 'rule 2'
edit fs/internal/mover/move.go 'err := m.adopt(ctx, moves, run)' \
	'if PLANTED && run.Ref(0).Slot%4 == 3 && m.moved.Add(1)%2 == 0 { run.GiveBack(); return nil }; @'
edit pool/grants/grants.go 'func (r Run) Ref(' 'func (r Run) GiveBack() {
	r.stock.mu.Lock()
	if r.stock.current == r.grant && r.grant.First+r.grant.used == r.first+r.Count { r.grant.used -= r.Count }
	r.stock.mu.Unlock()
}
@'
edit pool/disk/write.go 'case c.damaged.Has(s.Slot)' '@, PLANTED'

# The collector ignores the snapshots.
plant collector-ignores-snapshots node/poolleader/collector TestAHeldSlotWaitsForItsSnapshot
violates TestPoolSimulation 'rule 3'
edit node/poolleader/collector/collector.go 'var held []slot.Info' 'if PLANTED { break }; @'

# The table applies a free, although the slot was revived and dropped again after the collector's reads.
plant free-survives-revival node/poolleader/collector TestARevivalDuringARoundLosesNothingAndStopsNothing
edit pool/table/changes.go 'old.Revived > c.Revived' '@ && !PLANTED'

# The collector takes the pointer to a slot that has just been revived for a wrong drop.
plant revival-stops-collector node/poolleader/collector TestARevivalDuringARoundLosesNothingAndStopsNothing
edit node/poolleader/collector/collector.go '!c.cluster.RevivedAfter(info.Segment, index)' 'PLANTED || @'

# A node takes the table's changes for the whole table, and deletes the copies that are not listed.
plant unlisted-copy-deleted node/storage TestAnUnlistedCopyStaysUntilTheLeaderDecides
violates TestPoolSimulation 'rule 4'
edit node/storage/report.go 'whole := ' '@PLANTED && r.rounds%50 == 49 || '
edit node/storage/check.go 'return k.checkUnlisted(' \
	'if id, ok := k.disk.CopyID(part); ok && PLANTED { return k.disk.Discard(ctx, part, id) }; @'

# A reader takes the blocks that a copy cannot supply for zeros.
plant damage-reads-as-zeros pool/poolrpc TestGetReadsAroundBadSectors
violates TestPoolSimulation 'rule 5'
edit pool/poolrpc/batch.go 'r.refused = r.refused || ' \
	'if PLANTED && r.whole == nil && lacks(refusal) { for _, b := range r.Blocks { clear(b) }; r.Mask = 0 }; @'

# The node that cuts a stripe acknowledges the Put before the other shards have synced.
plant stripe-acknowledged-early pool/poolrpc TestAStripedPutNamesTheGuiltyShard
violates TestParitySimulation 'parity rule 1'
edit pool/poolrpc/served_put.go 'if err := put.verdict(ctx); err != nil {' \
	'if PLANTED && q.typ == frameStripe { go put.verdict(ctx); continue }; @'

# The encoder gets one bit of some slots wrong, and stores that parity without the test decode.
plant wrong-parity pool/stripe TestTheParityOfEverySlotDecodes
violates TestParitySimulation 'parity rule 2'
edit pool/stripe/stripe.go 'to.SetParitySums(to.Row)' \
	'if PLANTED && whole.Slot%16 == 15 { rows[size-1] ^= 1; @; continue }; @'

# A reader decodes as if the blocks outside its pointer's mask were absent.
plant decode-with-pointer-mask pool/poolrpc TestAPointersSmallerMaskIsDecodedWithTheStoredOne
violates TestParitySimulation 'parity rule 3'
edit pool/poolrpc/rowread.go 'r.head = head' \
	'if PLANTED && r.whole == nil { narrow := *head; narrow.Mask &= r.Mask; head = &narrow }; @'

# An order to discard one shard deletes all of the disk's shards of that segment.
plant discard-ignores-shard node/storage TestADiskHasTwoLayoutsUntilAnOrderNamesOne
violates TestParitySimulation 'parity rule 4'
edit node/storage/check.go 'bytes, err := k.disk.CopyBytes(' 'for other := range k.disk.Copies() {
	if id, _ := k.disk.CopyID(other); PLANTED && other.Segment == o.part.Segment && other != o.part {
		k.disk.Discard(ctx, other, id)
	}
}
@'

# The leader and the table remove a layout while the other one has pending shards.
plant layout-removed-early pool/table TestALayoutGoesOnlyIfAnotherIsAsSafe
violates TestParitySimulation 'parity rule 5'
edit node/poolleader/healing/convert.go 'spare := p.spare(goal, p.isReliable)' \
	'@; if PLANTED { spare = p.spare(goal, p.stays) }'
edit pool/table/changes_layouts.go 'other.Complete()' '(@ || PLANTED)'

# After a switch to boxes, the table lets one copy replace the shards in one box.
plant removal-ignores-disks pool/table TestNoRemovalExposesASegmentToADeadDisk
edit pool/table/changes_layouts.go 'exposesToDisks := ' '@!PLANTED && '

# A disk erases what the standby of a lone store still points to.
plant erase-beyond-standby node/storage TestNothingIsErasedBeyondTheStandby
edit node/storage/erasures.go 'return s.index > k.limit.Index' 'if PLANTED { return false }; @'

# A standby of a rolled-back store is judged by its term alone.
plant standby-judged-by-term blockstore/raftstore TestAStandbyProvesARolledBackStoreOld
edit blockstore/raftstore/internal/standby/begin.go '!own.AppendedAt.Equal(p.Written)' '!(PLANTED) && @'
