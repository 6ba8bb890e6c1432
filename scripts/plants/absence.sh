# Violations of the rules in docs/internals/absence.md. scripts/plant.sh reads this file.

# Only a fence frees an exclusive lock, and only a mark a shared one.
plant absent-holder-is-not-fenced lockserver TestNeededExclusiveLockFences
edit lockserver/table_absence.go 'if h.mode == Exclusive {' 'if PLANTED { h.mode = Shared }; @'

plant lapse-before-the-mark lockserver TestReturnDuringTheProposal
edit lockserver/table_absence.go 't.emit(s, Output{change: needsMark})' '@; if PLANTED { t.finishLapse(time.Now(), s.id, true) }'

# A lapsed session is never renewed.
plant new-leader-ignores-the-mark lockserver TestNewLeaderFencesALapsedSessionAtOnce
edit lockserver/server.go 'r.endMarked()' 'if !PLANTED { @ }'

plant late-mark-frees-at-once lockserver TestLateMarkWaitsForTheLease
edit lockserver/server_absence.go 'if w.hasExpired' '@ || PLANTED'

# A file lock is reclaimed only if nobody could have had it since.
plant free-lock-is-reclaimed lockserver TestReclaimWhatNobodyWanted
edit lockserver/table_kept.go '!isValid || !isKept' '@ && !PLANTED'

plant delegation-beside-kept-locks lockserver TestReclaimWhatNobodyWanted
edit lockserver/table_delegation.go 'len(t.kept.byFile[r.ID]) > 0' '@ && !PLANTED'

# Old dirty pages reach only a file that nobody has changed.
plant old-pages-over-a-changed-file fs TestOldPagesStayOutOfAChangedFile
edit fs/writeback.go 'if in.Ctime == f.ctime' '@ || PLANTED'

plant old-pages-after-a-revoke fs TestOldPagesStayOutAfterARevoke
edit fs/revoke.go 'c.ss.guard.oldPages.setKeeper(n.ino, nil)' 'if !PLANTED { @ }'

plant old-pages-beside-a-lost-neighbour fs TestLockedDescriptorAfterAFence
edit fs/resume.go '!hasLostNeighbour(n)' '(@ || PLANTED)'

# A mount accepts no change in a gap, nor behind the flush of a lapsed session.
plant changes-in-a-gap fs TestChangesWaitForContact
edit fs/lossguard.go 'return !g.mayBeAbsent()' '@ || PLANTED'

plant changes-after-a-lapse fs TestLapseLosesNothing
edit fs/lifecycle.go 'ss.advance(stateLapsed, nil)' 'if !PLANTED { @ }'

# The simulation sees what a user would: a lock that two programs have had, a stale read, and a lost file.
plant kept-lock-outlasts-a-rival tests/sim TestEachEndOfAGap
edit lockserver/table_kept.go 'kept.isAny || kept.conflicts(l)' '!PLANTED && (@)'

plant lapsed-session-is-renewed tests/sim TestEachEndOfAGap
edit lockserver/table_absence.go 's.absence.lapse = lapsed' '@; if PLANTED { s.absence.lapse = notLapsed }'

plant lost-files-are-dropped tests/sim TestEachEndOfAGap
edit fs/internal/rescue/rescuer.go 'r.waiting = append(r.waiting, f)' 'if !PLANTED { @ }'

# A rename that waited through a fence does not publish a file that has lost changes.
plant cut-file-is-published fs TestRenameThatWaitedPublishesNoCutFile
edit fs/rescue_interlock.go 'if r.child == r.victim' '@ || PLANTED'
