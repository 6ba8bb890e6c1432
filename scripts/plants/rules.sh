# Violations of the main rules of dfs, each of which is stated above its plants. scripts/plant.sh reads this file.

# Every reply checks the lease.
plant reply-without-lease fs TestLeaseAtAnswer
edit fs/server.go 'func (ss *session) answer(ctx context.Context, committed bool) error {' '@ if PLANTED { return nil }'

# The lease counts from the sending of a keep-alive, and through a suspend.
plant lease-counts-from-reply lockserver TestLeaseCountsFromSending
edit lockserver/clerk.go 'sent, ok := c.lease.sent[seq]' '@; if PLANTED { sent = c.o.Clock() }'

plant lease-ignores-suspend lockserver TestSuspendedOvernight
edit lockserver/clerk.go 'if o.Clock == nil {' \
	'if start := time.Now(); PLANTED { o.Clock = func() time.Duration { return time.Since(start) } }; @'

plant boot-clock-ignores-suspend internal/base/boottime TestSuspended
edit internal/base/boottime/boottime.go 'moved > -exact && moved < exact' '(@ || PLANTED)'

# Kernel timeouts end with the lease.
plant kernel-timeout-outlives-lease fuse TestKernelTimeoutsEndWithTheLease
edit fuse/conn.go 'left := c.fs.LeaseLeft() - dcache.ArrivalSlack' '@; if PLANTED { left = time.Minute }'

# Only a proven leader renews leases.
plant unproven-leader-renews lockserver TestDeposedLeaderCannotRenew
edit lockserver/server_reign.go 'if err := r.s.p.ProveLeadership(r.ctx)' 'if PLANTED { r.renew(batch); continue }; @'

# Locks are released only after both the fence and the end of the lease.
plant locks-freed-before-fence lockserver TestFenceBeforeFree
edit lockserver/table_grant.go 't.expired(now, s)' '@; if PLANTED { t.free(now, s) }'

plant locks-freed-before-lease-ends lockserver TestBothOver
edit lockserver/table_session.go 'if quiet || !now.Before(s.expires)' '@ || PLANTED'

# A holder flushes and invalidates before it releases a lock.
plant revoke-without-flush fs TestARevokeWaitsForTheFlush
edit fs/revoke.go 'if gen := n.lastGen.Load(); gen != 0' '@ && !PLANTED'

plant revoke-keeps-blocks fs TestRevokeDropsBlocks
edit fs/revoke.go 'n.data.Invalidate()' 'if !PLANTED { @ }'

plant revoke-keeps-kernel-pages fs TestRevokeDropsWrittenPages
edit fs/internal/pagecoherence/revoke.go 'if f.pages.Load() && f.losesPages(to)' '@ && !PLANTED'

# The kernel's size of a file is raised before a reply reaches beyond it.
plant size-not-raised fs TestRepliesRaiseTheSizeFirst
edit fs/internal/pagecoherence/size.go 'if matters && r.Kind != Needed' '@ && !PLANTED'

# Late lock grants and releases are ignored.
plant late-grant-obeyed lockserver TestLateGrantAndRevokeIgnored
edit lockserver/clerk_revoke.go 'if g.Number <= c.newest' '@ && !PLANTED'

plant old-epoch-grant-obeyed lockserver TestLateGrantAndRevokeIgnored
edit lockserver/clerk_conn.go 'if c.conn != k || m.Epoch != c.epoch' '@ && !PLANTED'

plant late-release-obeyed lockserver TestLateReleaseIgnored
edit lockserver/table_grant.go 'h.number != r.Number' '@ && !PLANTED'

# A record applies once, in order, and only in the current epoch.
plant record-applied-twice blockstore TestWriteRules
edit blockstore/state_apply.go 'if cmd.Seq <= w.seq' 'if PLANTED && cmd.Seq == w.seq { w.seq-- }; @'

plant record-applied-out-of-order blockstore TestWriteRules
edit blockstore/state_apply.go 'if cmd.Seq != w.seq+1' '@ && !PLANTED'

plant record-of-old-epoch-applied blockstore TestWriteRules
edit blockstore/state_apply.go 'cmd.Epoch != s.epoch || w.epoch != s.epoch' '!PLANTED && (@)'

# Lost data is reported once per descriptor.
plant loss-not-reported fs TestSessionEnd
edit fs/revoke.go 'h.lost = lossUntold' 'if !PLANTED { @ }'

plant loss-reported-for-ever fs TestSessionEnd
edit fs/lost.go 'h.lost &^= ends' 'if !PLANTED { @ }'

# Old entries of a recycled log segment never reappear.
plant log-segment-keeps-salt wal/seglog TestOldUseDoesNotResurface
edit wal/seglog/truncate.go 'salt: l.opts.Salt()' \
	'salt: func() uint64 { if PLANTED { return 1 }; return l.opts.Salt() }()'

# A partly changed block has a synced double-write image.
plant double-write-without-sync blockstore/device TestCrash
edit blockstore/device/internal/window/double.go 'a.bytes.Store(a.end)' '@; if PLANTED { return nil }'

# A node stops after a failed fsync.
plant node-survives-failed-sync blockstore/raftstore/internal/raftlog TestGuardFatalOnError
edit blockstore/raftstore/internal/raftlog/guard.go 'if err != nil && (harmless == nil || !harmless(err))' '@ && !PLANTED'

# A node's term never decreases.
plant term-decreases blockstore/raftstore TestTermNeverGoesBack
edit blockstore/raftstore/internal/raftlog/wrappers.go 'err == nil && now > term' '@ && !PLANTED'

# A vote is stored in one commit.
plant vote-in-two-commits blockstore/raftstore TestTornVote
edit blockstore/raftstore/internal/raftlog/stable.go 's.voteTerm = encoded' '@; if PLANTED { return s.Set(key, encoded) }'

# Files can be removed from a full store.
plant full-store-refuses-removal fs TestRemoveManyFromFullStore
edit fs/reservation.go 'if needed && errors.Is(err, errors.KindNoSpace)' '@ && !PLANTED'
