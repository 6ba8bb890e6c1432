# Bugs that dfs has had, and that only a random test met at first. scripts/plant.sh reads this file.
# A fix with two parts has a plant for each.

# An allowance whose tree has left the ledger counts against no quota, and is never recalled.
plant orphan-allowance-not-counted internal/vocab/quota TestAnAllowanceOutlivesItsTree
edit internal/vocab/quota/table.go 'return t.offer(writer, c, t.mayCharge)' \
	'if PLANTED { return t.offer(writer, c, t.charged) }; @'

plant orphan-allowance-not-recalled internal/vocab/quota TestAnAllowanceOutlivesItsTree
edit internal/vocab/quota/table.go 'tree != 0 && t.isOrphan(account)' '@ && !PLANTED'

# A quota walk's label can become durable after its directory has lost the quota.
plant quota-label-not-flushed fs TestAWalksLabelsAreDurableBeforeTheQuotaEnds
edit fs/quota_walk.go 'dir.touched(t.gen)' 'if !PLANTED { @ }'

# A prune takes an unreadable manifest for none, trusts the listing, and deletes a pack of an unlisted backup.
plant prune-ignores-lost-manifest backup/repo TestUnreadableManifestKeepsAnUnlistedBackup
edit backup/repo/manifest.go 'v.Manifest.Coverage = format.Unconfirmed' \
	'@; if PLANTED { v.Manifest.Coverage = format.Exhaustive }'

# Healing keeps the wider of two layouts, although no node is left for its next shard. It narrows only a sole layout.
plant healing-keeps-wide-layout node/poolleader/healing TestNoSegmentKeepsSeveralLayouts
edit node/poolleader/healing/layout.go 'if m.staying < p.Spare {' 'if PLANTED { m.reach = 0 }; @'

plant healing-narrows-only-sole-layout node/poolleader/healing TestMoreParityAtTheEndOfADrain
edit node/poolleader/healing/narrowing.go '!l.isNarrowest()' '@ || PLANTED && !l.isOnly()'

# Healing does nothing, and reports that nothing is left to do. That costs little, so a test of a cost must check the work.
plant healing-replaces-no-disk node/poolleader/healing TestReplacingADiskCostsOneRebuild
edit node/poolleader/healing/plan.go 'p.narrowing = narrowing' 'if PLANTED { return Plan{} }; @'

plant healing-ignores-a-night node/poolleader/healing TestANightsOutageConvertsNoOldData
edit node/poolleader/healing/plan.go 'p.narrowing = narrowing' 'if PLANTED { return Plan{} }; @'

# A disk's size swings during a write: allocated bytes are neither free nor used, or a measurement miscounts them.
plant disk-size-omits-allocation pool/disk TestAWriteUnderWayLeavesTheSizeAlone
edit pool/disk/freespace.go 'switch l := d.room.limit; {' 'if PLANTED { r.FreeBytes = d.status.FreeBytes }; @'

plant disk-size-miscounts-write pool/disk TestAWriteUnderWayLeavesTheSizeAlone
edit pool/disk/freespace.go 'd.status.FreeBytes = min(max(d.status.FreeBytes, least), most)' \
	'@; if PLANTED { d.status.FreeBytes = free }'
