# What check.sh checks of reclaim.pml.

optimise=-O0
hashBits=20
depthMax=1000000
stepLines='owner |mount |the '

# The full model. name | sizes | what
runs() {
	cat <<'END'
one-byte     | -DBYTES=1 | two mounts; either may go away
two-bytes    | -DBYTES=2 | an owner has several locks, and a rival may lock beside them
three-mounts | -DMOUNTS=3 | two predecessors and a rival
END
}

# The guards. switch | sizes | where | what it guards
guards() {
	cat <<'END'
RECLAIM_FREE    | -DBYTES=1 | lockserver/table_kept.go reclaim | a lock is not reclaimed merely because it is free
NO_TYPE_CHECK   | -DBYTES=1 | lockserver/table_kept.go covers | a kept read lock gives no write lock
NO_GRANT_DROP   | -DBYTES=1 | lockserver/table_files.go tryFile | a conflicting grant drops a kept lock
NO_TEST_DROP    | -DBYTES=1 | lockserver/table_files.go tryFile | so does F_GETLK
NO_ANY_DROP     | -DBYTES=1 | lockserver/table_kept.go contest | any grant or test drops what is kept for a delegation
DELEGATE_KEPT   | -DBYTES=1 | lockserver/table_delegation.go delegate | no delegation of a file with kept locks
KEEP_LATE       | -DBYTES=1 | lockserver/table_session.go free | locks are kept before waiting requests are served
RECLAIM_UNKNOWN | -DBYTES=1 | lockserver/table_kept.go reclaim | a new leader gives no lock back
OLD_KEPT        | -DBYTES=1 | lockserver/table.go NewTable | nor does a node that leads again
CLAIM_WANTED    | -DBYTES=1 | lockserver/clerk_claims.go claims | a successor claims only what it has reclaimed
SOME_RECLAIMED  | -DBYTES=2 | lockserver/clerk_reclaim.go Reclaim | an owner needs all of its locks
RECLAIM_AGAIN   | -DBYTES=2 | lockserver/clerk_reclaim.go AsPredecessor | if a successor ends with only some of them, the next one asks for all
END
}

# States that the full model must reach. goal | the run that reaches it | what
goals() {
	cat <<'END'
reclaimed      | two-bytes | an owner goes on with two write locks in a new session
besideReader   | one-byte | a read lock is reclaimed although a rival has taken one too
unreportedLock | one-byte | a lock that was never reported is reclaimed
refusedFree    | one-byte | a free lock is refused, because a rival has come and gone
END
}
