# What check.sh checks of pool.pml.

# The searches are small, so optimising would cost more than it saves.
optimise=-O0
hashBits=21
stepLines='writer |disk |the '

# The full model. name | sizes | what
runs() {
	cat <<'END'
move       | -DSLOTS=2 -DWRITES=1 -DSNAPSHOTS=1 -DFENCE -DPOWER -DLOSS | one mover with every fault
movers     | -DWRITERS=2 -DSLOTS=2 -DWRITES=1 -DFENCE | two movers of one piece; one is fenced
collect    | -DPOOLED -DSLOTS=2 -DWRITES=1 -DSNAPSHOTS=2 -DLOSS | snapshots, freeing and punching
restore    | -DPOOLED -DREVIVE -DSLOTS=2 -DWRITES=1 -DSNAPSHOTS=2 | revivals beside the mover and the collector
defects    | -DWRITES=1 -DSNAPSHOTS=1 -DBAD_DROP -DBAD_PUT -DPOWER -DLOSS | a wrong drop; other bytes for a slot
heal-move  | -DHEALS=1 -DWRITES=1 -DFENCE -DPOWER -DLOSS | healing beside a grant and a move
heal-free  | -DHEALS=2 -DPOOLED -DWRITES=1 -DSNAPSHOTS=1 -DPOWER -DLOSS | healing beside the collector
heal-twice | -DHEALS=2 -DWRITES=1 -DPOWER -DLOSS | a copy returns to a disk; late orders and reports
heal-slots | -DHEALS=1 -DPOOLED -DSLOTS=2 -DSNAPSHOTS=1 -DPOWER -DLOSS | healing of two slots, beside a rewrite
degraded   | -DHEALS=1 -DDEGRADED -DPOWER -DLOSS | a segment that starts with one copy
put        | -DPARITY -DPUT -DBAD_CODE -DTRUNCATE -DPOWER -DLOSS | a Put to 2+1; wrong parity; a truncation
put-narrow | -DPARITY -DPUT -DCONVERTS=1 -DSPARSE -DPOWER -DLOSS | a slot of one block; late shards of a Put beside a conversion
rebuild    | -DPARITY -DDISKS=4 -DHEALS=1 -DBAD_CODE -DTRUNCATE -DPOWER -DLOSS | any shard of 2+1 is added to any disk
widen      | -DPARITY -DK=1 -DCONVERTS=1 -DBAD_CODE -DDAMAGE -DPOWER -DLOSS | two copies become 2+1
narrow     | -DPARITY -DCONVERTS=1 -DPROPOSALS -DDAMAGE -DPOWER -DLOSS | 2+1 becomes two copies; two removals in flight
twice      | -DPARITY -DCONVERTS=2 -DPOWER | a conversion is repeated or reversed; late orders and reports
heal-old   | -DPARITY -DDISKS=4 -DCONVERTS=1 -DHEALS=1 -DTARGETS=1 -DPOWER -DLOSS | healing beside a conversion
no-spare   | -DPARITY -DDISKS=4 -DK=1 -DDEGRADED -DCONVERTS=1 -DPROPOSALS -DLOSS | one copy becomes 2+1, and a second disk is lost
grow       | -DPARITY -DSWITCH -DDISKS=4 -DCONVERTS=1 -DDAMAGE -DPOWER -DLOSS | 2+1 in one box becomes two copies on two boxes
shrink     | -DPARITY -DSWITCH -DDISKS=4 -DK=1 -DCONVERTS=1 -DPOWER -DLOSS | two copies on two boxes become 2+1 in one
unchecked  | -DPARITY -DCONVERTS=1 -DNO_CHECKSUM | without a defect, a pull is right even without the writer's checksums
END
}

# The guards. switch | sizes | where in pool.md | what it guards
guards() {
	cat <<'END'
NO_SYNC            | -DLOST_ONLY -DPOWER | rule 1 | a node syncs before it acknowledges
NO_ALL_COPIES      | -DLOST_ONLY -DLOSS | rule 1 | the writer waits for every copy
NO_TWO_COPIES      | -DLOST_ONLY -DDEGRADED -DLOSS | rule 1 | a grant needs two copies
REUSE_SLOTS        | -DLOST_ONLY | rule 2 | a free slot stays free
NO_WRITE_ONCE      | -DLOST_ONLY -DWRITES=1 -DBAD_PUT | rule 2 | a node refuses other bytes
BAD_PUT            | -DLOST_ONLY -DWRITES=1 -DHEALS=2 -DPOWER -DLOSS | rule 2 | a writer sends one content to a slot
NO_DROP_PROOF      | -DLOST_ONLY | rule 3 | only dropped slots are candidates
NO_SNAPSHOT_PROOF  | -DLOST_ONLY -DPOOLED -DWRITES=1 -DSNAPSHOTS=1 | rule 3 | no snapshot points to the slot
NO_LIVE_PROOF      | -DLOST_ONLY -DPOOLED -DBAD_DROP | rule 3 | the live view does not point to the slot
DELETE_UNLISTED    | -DLOST_ONLY -DHEALS=1 -DPOOLED -DLOSS | rule 4 | a node keeps a copy that its table lacks
DELETE_BY_AGE      | -DLOST_ONLY | rule 4 | a node keeps a slot that is not adopted yet
NO_VERIFY          | -DLOST_ONLY -DHEALS=1 -DPOOLED -DLOSS | rule 5 | a pull does not take a hole for data
END_BY_TIMEOUT     | -DLOST_ONLY | grants | only a record or a fence ends a grant
NO_CANCEL          | -DLOST_ONLY | grants | giving up a grant cancels its moves
NO_FENCED_RECORD   | -DLOST_ONLY -DFENCE | grants | a fenced writer's records are refused
NO_END_AT_FENCE    | -DFENCE | grants | a fence ends the grant
NO_CHANGE_CHECK    | -DLOST_ONLY -DWRITES=1 | mover | the piece has not changed
EARLY_REWRITE      | -DLOST_ONLY -DWRITES=1 | direct writes | a write keeps its data until the Put is done
STALE_REWRITE      | -DLOST_ONLY -DWRITES=1 | direct writes | the slot holds what the write has left
LIST_FIRST         | -DLOST_ONLY -DPOOLED -DWRITES=1 -DSNAPSHOTS=1 -DBAD_DROP | collector | live view, then the list
NO_KEEP            | -DLOST_ONLY -DPOOLED -DWRITES=1 -DSNAPSHOTS=1 | collector | a failed read keeps the slot
NO_VOID_FREE       | -DLOST_ONLY -DPOOLED -DREVIVE -DWRITES=1 -DSNAPSHOTS=2 -DSLOTS=2 | revivals | a revival voids a free that is under way
NO_VOID_ALARM      | -DPOOLED -DREVIVE -DWRITES=1 -DSNAPSHOTS=1 | revivals | a revival voids the collector's alarm
REVIVE_FREE        | -DLOST_ONLY -DPOOLED -DREVIVE -DWRITES=1 -DSNAPSHOTS=1 | revivals | a record that revives a free slot is refused
NO_PUT_FREE_CHECK  | -DFENCE | punching | a Put does not refill a punched slot
NO_PULL_FREE_CHECK | -DHEALS=1 -DPOOLED -DWRITES=1 | punching | a pull does not refill a punched slot
NO_CLOSE           | -DLOST_ONLY -DHEALS=1 -DLOSS | healing | no grant while a copy is pending
NO_RECALL          | -DLOST_ONLY -DHEALS=1 -DLOSS | healing | no pending copy while a slot is granted
STALE_PULL         | -DLOST_ONLY -DHEALS=1 -DLOSS | healing | a pull uses a table that lists the pending copy
NO_PULL_DROPPED    | -DLOST_ONLY -DHEALS=1 -DPOOLED -DWRITES=1 -DSNAPSHOTS=1 -DLOSS | healing | dropped slots too
NO_PULL_SYNC       | -DLOST_ONLY -DHEALS=1 -DPOOLED -DPOWER -DLOSS | healing | a node syncs before it reports
NO_MISSING         | -DLOST_ONLY -DHEALS=1 -DPOOLED -DLOSS | healing | a copy that lacks a slot stays pending
COUNT_PENDING      | -DLOST_ONLY -DHEALS=1 -DPOOLED -DLOSS | healing | only complete copies make another surplus
CHECK_AT_PROPOSAL  | -DLOST_ONLY -DHEALS=1 -DPOOLED | healing | the state machine counts the copies
NO_DELETE_ID       | -DLOST_ONLY -DHEALS=2 -DPOOLED -DLOSS | late messages | an order deletes only the copy it names
NO_CREATE_ID       | -DLOST_ONLY -DHEALS=2 -DPOOLED -DLOSS | late messages | a copy's id never goes down
NO_REPORT_ID       | -DLOST_ONLY -DHEALS=2 -DPOOLED -DLOSS | late messages | a report completes only the copy it names
NO_SHARD_SYNC      | -DPARITY -DLOST_ONLY -DPUT -DPOWER | parity rule 1 | a node syncs its shard before it acknowledges
NO_ALL_SHARDS      | -DPARITY -DLOST_ONLY -DPUT -DLOSS | parity rule 1 | a Put waits for every shard
NO_SPARE_SHARD     | -DPARITY -DLOST_ONLY -DPUT -DDEGRADED -DLOSS | parity rule 1 | a grant needs k + 1 shards
NO_TEST_DECODE     | -DPARITY -DLOST_ONLY -DPUT -DBAD_CODE -DLOSS | parity rule 2 | parity is test-decoded
NO_CHECKSUM        | -DPARITY -DLOST_ONLY -DCONVERTS=1 -DBAD_CODE | parity rule 2 | a rebuilt block is verified
POINTER_MASK       | -DPARITY -DLOST_ONLY -DTRUNCATE -DLOSS | parity rule 3 | a reader decodes with the head's mask
ABSENT_IS_ZEROS    | -DPARITY -DLOST_ONLY -DCONVERTS=1 | parity rule 3 | a block that does not arrive is not zeros
ONE_FILE           | -DPARITY -DLOST_ONLY -DCONVERTS=1 | parity rule 4 | a file's name has k and the index
NO_ORDER_SHARD     | -DPARITY -DLOST_ONLY -DCONVERTS=1 | parity rule 4 | an order to discard names k and the index
MIX_LAYOUTS        | -DPARITY -DLOST_ONLY -DCONVERTS=1 -DNO_CHECKSUM -DLOSS | parity rule 4 | a pull decodes shards of one k
COUNT_TWINS        | -DPARITY -DLOST_ONLY -DDISKS=4 -DHEALS=1 -DLOSS | parity rule 5 | twins count as one shard
COUNT_ONE_NODE     | -DPARITY -DLOST_ONLY -DHEALS=1 -DLOSS | parity rule 5 | the shards of one node count as one
COUNT_NOT_PENDING  | -DPARITY -DLOST_ONLY -DCONVERTS=1 | parity rule 5 | a conversion ends when its shards are complete
NO_SPARE_KEPT      | -DPARITY -DLOST_ONLY -DCONVERTS=1 -DLOSS | parity rule 5 | the layout that stays has a spare shard
LEADER_CHECK_ONLY  | -DPARITY -DLOST_ONLY -DCONVERTS=1 -DPROPOSALS | parity rule 5 | the state machine counts the shards
NO_WORKING_CHECK   | -DPARITY -DLOST_ONLY -DDISKS=4 -DK=1 -DDEGRADED -DCONVERTS=1 -DPROPOSALS -DLOSS | parity rule 5 | the leader counts only working disks
NO_SEAL            | -DPARITY -DLOST_ONLY -DPUT -DCONVERTS=1 | changes | no pending shard while a slot is granted
NO_ORDER_ID        | -DPARITY -DLOST_ONLY -DCONVERTS=2 | changes | an order spares a later file of the same shard
NO_DONE_ID         | -DPARITY -DLOST_ONLY -DCONVERTS=2 | changes | a report completes only the id that it names
COMPLETE_BEFORE    | -DPARITY -DLOST_ONLY -DCONVERTS=1 -DDAMAGE -DLOSS | rule 5 | a shard that lacks some slots still counted as spare
NO_DISK_COUNT      | -DPARITY -DLOST_ONLY -DSWITCH -DDISKS=4 -DCONVERTS=1 -DLOSS | parity rule 6 | a removal also counts across disks
END
}

# States that the full model must reach. goal | the run that reaches it | what
goals() {
	cat <<'END'
rewritten | move | a piece moves to one slot, and from there to another
direct    | collect | one record writes a pooled piece and points to its new slot
fallback  | move | a write goes through the log while its Put waits for a lost disk
cancelled | movers | an overwrite cancels a move
fencedPut | move | a fenced writer's Put arrives in a free slot
held      | collect | a snapshot keeps a dropped slot
freed     | collect | an adopted slot is freed and punched
revived   | restore | one record revives a slot and drops another
voided    | restore | a free is void while a newer snapshot holds its slot
tooLate   | restore | a revival comes after the free, and is refused
stopped   | defects | a wrong drop stops the collector
unsynced  | heal-free | power fails between a pull and its sync
healed    | heal-move | a moved piece has two complete copies without a lost disk
reopened  | degraded | a healed segment takes a write
lateOrder | heal-free | a copy is complete while an order to delete its predecessor is in flight
adopted   | put | a record points to a slot of 2+1
rebuilt   | rebuild | 2+1 has a spare shard again after a disk is forgotten
moved     | rebuild | a shard moves to another disk
widened   | widen | only 2+1 is left, in the table and on the disks
abandoned | widen | a conversion is cancelled halfway
retried   | widen | a shard is complete after a failed pull
narrowed  | narrow | only two copies are left, in the table and on the disks
rescued   | narrow | 2+1 loses a disk, and becomes two copies on the other two
refused   | narrow | the state machine refuses a removal that the leader has checked
grown     | grow | only two copies on two boxes are left
shrunk    | shrink | only 2+1 in one box is left
outlived  | twice | a shard is complete while an order to discard its predecessor is in flight
END
}
