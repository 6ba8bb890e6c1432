# What check.sh checks of absence.pml.

. ./lease.sh
optimise=-O1
hashBits=22

# Each guard is taken out of the sizes of a run, so its counterexample cannot have another cause.
base='-DSTAYS -DOPS=1 -DCAP=1'
small="$base -DSTEADY -DIDLE0 -DMODES=1 -DGRANTS=2"
reader="$small -DREADING"
writer="$small -DHELD -DWRITER0"
restless="$base -DREADING -DIDLE0 -DSTREAMS=3 -DMODES=1 -DGRANTS=3"
patient="$base -DSTEADY -DPATIENT -DSTREAMS=2 -DGRANTS=3"
leaders="$reader -DNR=3 -DHALT -DNO_WRITES -DTICKS=1"

# The full model. name | sizes | what
runs() {
	cat <<END
patient         | $patient | absence, return and lapse; a fence only for an exclusive lock
comes-and-goes  | $restless | streams break at any time; fences at any time
successor       | $writer -DSESSIONS=2 -DSTREAMS=3 | a lapsed or fenced client opens a new session
reader-failover | $reader -DNR=2 | a shared lock and a change of leader; the old one goes on
writer-failover | $writer -DNR=2 | the same with an exclusive lock
three-leaders   | $leaders | two changes of leader; a mark commits late
END
}

# The guards. switch | sizes | where | what it guards
guards() {
	cat <<END
NO_ABSENCE      | $patient | lockserver/table_absence.go expired | an expired session is not fenced
ABSENT_EARLY    | $restless | lockserver/table_grant.go Tick | absence begins only when the lease is over
NO_READY        | $writer -DNR=2 | lockserver/table_absence.go expired | only a session whose claims the leader knows may be absent
NO_RETURN       | $restless | lockserver/table_session.go Attach | an attach ends the absence
NO_ABSENT_FENCE | $patient | lockserver/table_absence.go need, finishLapse | fence before an exclusive lock is given away
DROP_EARLY      | $reader -DNR=2 | lockserver/server_absence.go mark | the mark is committed before shared holds are dropped
NO_MARKING_FLAG | $restless | lockserver/table_session.go refuse, Renew | no attach or renewal once the mark is proposed
RENEW_LAPSED    | $restless | lockserver/table_session.go Renew, clerk.go renewedLocked | a lapsed session is never renewed
NO_MARK_CHECK   | $reader -DNR=2 | lockserver/server_absence.go endMarked | a new leader fences marked writers
NO_MARK_REFUSAL | $reader -DNR=2 | lockserver/server_absence.go endMarked | it refuses them from the start of its term
NO_MARK_EPOCH   | $leaders | lockserver/server_absence.go markedWriters | it waits for a lease if the writer has attached since the mark
NO_LAPSE_FLUSH  | $patient | lockserver/clerk_away.go endLapsed | a lapsed client flushes before its End
END
}

# Guards without which acknowledged writes are lost. switch | sizes
losses() {
	cat <<END
NO_ABSENT_FENCE | $patient
END
}

# States that the full model must reach. goal | the run that reaches it | what
goals() {
	cat <<'END'
resumed         | patient | a client is absent with dirty data, returns, makes it durable and may write again
overtaken       | patient | a rival writes while the absent reader's session lives
displaced       | patient | a rival gets the exclusive lock of an absent client with dirty data
succeeded       | successor | a lapsed client makes its dirty data durable, ends, and is renewed in a new session
claimedAnew     | writer-failover | an absent client without a mark keeps its lock and its data under a new leader
fencedAtOnce    | three-leaders | a new leader grants the lock of a marked writer without waiting for a lease
END
}
