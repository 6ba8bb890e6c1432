# What check.sh checks of standby.pml.

optimise=-O0
hashBits=22
depthMax=1000000
stepLines='entry |standby |the '

# The full model. name | sizes | what
runs() {
	cat <<'END'
one            | -DENTRIES=3 | one standby
replaced-twice | -DENTRIES=4 -DFEW_POLLS | two slots are freed
reordered      | -DENTRIES=2 -DREPLIES=2 | two replies overtake each other
successor      | -DENTRIES=2 -DSTANDBYS=2 | a second standby is built beside the first
successor-long | -DENTRIES=3 -DSTANDBYS=2 -DFEW_POLLS | the same, with room for a quiet entry
END
}

# The guards. switch | sizes | where | what it guards
guards() {
	cat <<'END'
NO_LIMIT           | -DENTRIES=2 | the reply | a reply carries a limit
ACK_RECEIVED       | -DENTRIES=2 | the standby's report | the limit is the synced index, not the received one
RAISE_PAST_CHANGE  | -DENTRIES=3 | the reply | the limit rises only over quiet entries that follow it directly
LIMIT_FIRST        | -DENTRIES=2 | the reply | the limit is read after the stamp
NO_BUILD_LIMIT     | -DENTRIES=2 | the build | a standby has a limit before it is whole
START_FIRST        | -DENTRIES=2 | the build | the limit is published before the applied index is read
BUILD_IN_REPLAY    | -DENTRIES=2 | the build | a restarted leader applies its log before it builds
REMEMBER_LATE      | -DENTRIES=2 | the build | that a standby exists is durable before it is whole
NO_RESTART_LIMIT   | -DENTRIES=2 | the restart | the limit is 0 until a standby reports
BUILD_ENDS_MEMORY  | -DENTRIES=2 -DSTANDBYS=2 | the restart | that standby must be whole
IGNORE_EARLY       | -DENTRIES=2 -DSTANDBYS=2 | the reply | a stopped standby counts until its successor is whole
ONE_STOP_FREES_ALL | -DENTRIES=2 -DSTANDBYS=2 | the reply | a full disk still spares the standbys that have not stopped
TAKE_OLD_REPLY     | -DENTRIES=2 -DREPLIES=2 | the disk | a reply with a lower stamp is dropped
FULL_IGNORES_LIMIT | -DENTRIES=2 | the disk | a full disk obeys its own limit
END
}

# States that the full model must reach. goal | the run that reaches it | what
goals() {
	cat <<'END'
erasedWithin      | one | a disk erases while a standby follows
erasedOverQuiet   | one | it does so although a quiet entry is held back
erasedPastIgnored | successor | it erases what a stopped standby points to, because a whole one follows
lostByException   | one | a full disk erases what a stopped standby points to
END
}
