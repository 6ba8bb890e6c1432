# What check.sh checks of standby_wait.pml.

optimise=-O0
hashBits=20
depthMax=1000000
stepLines='entry |the '

# The full model. name | sizes | what
runs() {
	cat <<'END'
near-one  | -DENTRIES=4 | the wait resumes one entry behind
near-none | -DENTRIES=4 -DNEAR=0 | it resumes only without a lag
END
}

# The guards. switch | sizes | where | what it guards
guards() {
	cat <<'END'
NO_WAIT           | -DENTRIES=2 | waitlist.pass | a change waits
REPORT_RECEIVED   | -DENTRIES=2 | replica.append | the standby replies after its sync
COVER_CHANGES     | -DENTRIES=2 | run.report | only quiet entries count without a sync
SEND_UNSYNCED     | -DENTRIES=2 | run.readPending | the standby gets only what the store has synced
WORKING_AT_RESUME | -DENTRIES=2 | Manager.Status | a standby works only once the gap has closed
FORGET_PASSED     | -DENTRIES=2 | waitlist.pass | the waitlist remembers what has passed
FORGET_AT_RESTART | -DENTRIES=2 | waitlist.report | the previous process may have acknowledged anything
OPEN_AT_START     | -DENTRIES=2 | standby.New | changes wait from the node's start on
RESUME_FAR        | -DENTRIES=2 | waitlist.report | the wait resumes at a bounded lag
END
}

# States that the full model must reach. goal | the run that reaches it | what
goals() {
	cat <<'END'
sharedSync    | near-one | one report releases two changes
workingAgain  | near-one | a standby works again after a release
quietHeldBack | near-one | a standby works although it lacks a quiet entry
END
}
