# What check.sh checks of lease.pml.

optimise=-O2
hashBits=24
stepLines='client|server|record|the |[A-Za-z]+ is |epoch|time|[0-9]+ is'
lost="no acknowledged write lost"

# assertion LINE: the invariant behind a failed assertion that prints no name
assertion() {
	case $1 in
	*.gen==g*) echo "no write of a fenced writer" ;;
	*sq==*) echo "once, in order" ;;
	*) echo "fresh read" ;;
	esac
}

# The full model. name | sizes | what
runs() {
	cat <<'END'
locks           | -DNO_TIME -DEVICT -DOPS=2 -DGRANTS=5 -DCAP=2 | shared and exclusive, given back unasked too
lossy           | -DNO_TIME -DFAULTS=2 -DOPS=2 -DGRANTS=3 -DCAP=2 | messages lost, doubled, late; records proposed twice
streams         | -DNO_TIME -DSTREAMS=3 -DANSWERED -DOPS=1 -DMODES=1 -DCAP=2 | streams that break and open again; no revoke is lost
streams-lossy   | -DNO_TIME -DSTREAMS=2 -DFAULTS=2 -DOPS=1 -DMODES=1 -DCAP=2 | both
ranges          | -DNO_TIME -DIMPLICIT -DSTREAMS=2 -DANSWERED -DOPS=1 -DCAP=2 | a lock held by an inode range; streams break
ranges-failover | -DNO_TIME -DIMPLICIT -DNR=2 -DANSWERED -DOPS=1 -DCAP=2 | the same with a change of leader
forget          | -DNO_TIME -DFORGET -DEVICT -DOPS=2 -DGRANTS=4 -DCAP=2 | forgotten lock entries
records         | -DNO_TIME -DPIPE=2 -DOPS=3 -DFAULTS=2 -DRECORDS_ONLY -DMODES=1 -DCAP=1 | two records in flight, proposed twice
records-lease   | -DPIPE=2 -DOPS=2 -DMODES=1 -DCAP=1 -DGRANTS=2 | two records in flight, with leases and fences
lease           | -DOPS=2 -DMODES=1 -DCAP=1 | leases run out, late answers, fences
ttl2            | -DTTL=2 -DOPS=1 -DMODES=1 -DCAP=1 -DGRANTS=2 | leases of two ticks
clocks          | -DTTL=3 -DMARGIN=1 -DSLOW=1 -DHELD -DOPS=1 -DMODES=1 -DCAP=1 -DGRANTS=2 | clients' clocks that miss a tick
doom            | -DDOOM -DOPS=1 -DMODES=1 -DCAP=1 | sessions ended early
operation       | -DREADOP -DOPS=1 -DMODES=1 -DCAP=1 | an answer takes time
reopen          | -DSESSIONS=2 -DSTREAMS=2 -DOPS=1 -DMODES=1 -DCAP=1 -DGRANTS=2 | new sessions after a fence
failover        | -DNO_TIME -DNR=2 -DOPS=1 -DCAP=2 -DGRANTS=2 | a change of leader; the old one goes on
epoch-alone     | -DNO_TIME -DNR=2 -DSTEADY -DNO_FLOOR -DOPS=1 -DMODES=1 -DCAP=1 -DGRANTS=2 | the same without the claims' floor: the epoch check holds by itself
failover-lossy  | -DNO_TIME -DNR=2 -DFAULTS=1 -DOPS=1 -DMODES=1 -DCAP=2 -DGRANTS=2 | with faults
failover2       | -DNO_TIME -DNR=3 -DHELD -DWRITER0 -DOPS=1 -DMODES=1 -DCAP=1 -DGRANTS=2 | two changes of leader
failover-lease  | -DNR=2 -DHELD -DNO_WRITES -DOPS=1 -DMODES=1 -DCAP=1 -DGRANTS=2 | leases, fences inherited by the new leader; no writes
failover-tick   | -DNR=2 -DHELD -DWRITER0 -DTICKS=1 -DOPS=1 -DMODES=1 -DCAP=1 -DGRANTS=2 | the same with writes; time goes on once
END
}

# The guards. switch | sizes | where | what it guards. (The epoch check is a second line behind the claims' floor, so that one is out in its run, as in epoch-alone.)
guards() {
	cat <<'END'
NO_EPOCH_CHECK   | -DNO_TIME -DNR=2 -DSTEADY -DNO_FLOOR -DOPS=1 -DMODES=1 -DCAP=1 -DGRANTS=2 | blockstore/state_apply.go write | epoch of a record
NO_SEQ_CHECK     | -DOPS=1 -DMODES=1 -DCAP=1 | blockstore/state_apply.go write | a number done before is answered, not applied
NO_GAP_CHECK     | -DOPS=2 -DPIPE=2 -DMODES=1 -DCAP=1 | blockstore/state_apply.go write | a number out of turn is refused
NO_FENCE_CHECK   | -DOPS=1 -DMODES=1 -DCAP=1 | blockstore/state_apply.go live | a writer that was ended changes nothing
NO_DONE_INDEX    | -DOPS=1 -DMODES=1 -DCAP=1 | blockstore/state_apply.go write | an index in "already done"
NO_FENCE         | -DOPS=1 -DMODES=1 -DCAP=1 | lockserver/table_grant.go Tick, server_reign.go fence | fence before locks are given away
NO_LEASE_OVER    | -DDOOM -DOPS=1 -DMODES=1 -DCAP=1 | lockserver/table_session.go Ended, table_grant.go Tick | lease over before they are
NO_FENCING_FLAG  | -DHELD -DNO_WRITES -DNR=2 -DOPS=1 -DMODES=1 -DCAP=1 -DGRANTS=2 | lockserver/table_session.go refuse, Renew | no renewal once a fence is proposed
NO_PROOF         | -DHELD -DNO_WRITES -DNR=2 -DOPS=1 -DMODES=1 -DCAP=1 -DGRANTS=2 | lockserver/server_reign.go prover | proof of leadership behind renewals
NO_AWAIT         | -DNO_TIME -DNR=2 -DOPS=1 -DMODES=1 -DCAP=1 -DGRANTS=2 | lockserver/table_grant.go advance | no grant before every writer has told its claims
NO_TTL_AFTER     | -DHELD -DNO_WRITES -DNR=2 -DOPS=1 -DMODES=1 -DCAP=1 -DGRANTS=2 | lockserver/table.go Expect | a full lease to attach after a failover
NO_BEGIN_FLOOR   | -DHELD -DNR=2 -DOPS=1 -DMODES=1 -DCAP=1 -DGRANTS=2 | lockserver/server.go rule, table.go NewTable | index of BeginEpoch as the floor
NO_FLOOR         | -DNO_TIME -DSTREAMS=2 -DOPS=1 -DMODES=1 -DCAP=1 | lockserver/table_session.go settleClaims | floor told with the claims
LAST_INDEX       | -DNO_TIME -DEVICT -DOPS=1 -DCAP=1 -DMODES=1 | lockserver/table_grant.go Release | greatest release index, not the last
NO_COMMON        | -DNO_TIME -DFORGET -DEVICT -DOPS=1 -DMODES=1 -DCAP=1 | lockserver/table.go settle | common index of forgotten entries
NO_NUMBER_SERVER | -DNO_TIME -DFAULTS=1 -DOPS=1 -DMODES=1 -DCAP=2 | lockserver/table_grant.go Release | grant number in a release
NO_NUMBER_CLIENT | -DNO_TIME -DFAULTS=1 -DOPS=1 -DMODES=1 -DCAP=3 | lockserver/clerk_revoke.go grantLocked | only newer grants
NO_RELEASE_EPOCH | -DNO_TIME -DHELD -DNR=2 -DOPS=1 -DMODES=1 -DCAP=2 -DGRANTS=3 | lockserver/table_grant.go Release | epoch in a release
NO_STREAM_SERVER | -DNO_TIME -DSTREAMS=2 -DFAULTS=2 -DOPS=1 -DMODES=1 -DCAP=2 -DGRANTS=3 | lockserver/table.go live | nothing of an older stream
NO_STREAM_CLIENT | -DNO_TIME -DSTREAMS=2 -DFAULTS=2 -DOPS=1 -DMODES=1 -DCAP=2 -DGRANTS=2 | lockserver/clerk_conn.go take | late grants of an older stream refused
NO_EPOCH_CLIENT  | -DNO_TIME -DNR=2 -DOPS=1 -DMODES=1 -DCAP=2 -DGRANTS=2 | lockserver/clerk_conn.go take | nothing of another epoch's leader
NO_LEAVE         | -DNO_TIME -DNR=2 -DOPS=1 -DMODES=1 -DCAP=2 -DGRANTS=2 | lockserver/clerk_conn.go attach, connect | the old epoch is left when the claims are sent
NO_LEASE_LOOK    | -DOPS=1 -DMODES=1 -DCAP=1 | fs/server.go answer | the client looks at its lease
LOOK_AT_BEGIN    | -DREADOP -DOPS=1 -DMODES=1 -DCAP=1 | fs/server.go answer | and does so at the answer
FROM_ANSWER      | -DOPS=1 -DMODES=1 -DCAP=1 | lockserver/clerk.go renewedLocked | the lease counts from the sending
NO_MARGIN        | -DMARGIN=0 -DTTL=3 -DSLOW=1 -DOPS=1 -DMODES=1 -DCAP=1 | lockserver/clerk.go margin | margin for clocks that differ
NO_FLUSH         | -DOPS=1 -DMODES=1 -DCAP=1 | fs/revoke.go Revoke | flush before release
NO_MIN_INDEX     | -DOPS=1 -DMODES=1 -DCAP=1 | fs/node.go minIndex | index that came with the grant
NO_OWN_INDEX     | -DOPS=1 -DMODES=1 -DCAP=1 | fs/node.go minIndex | own last index
REPLAY           | -DSESSIONS=2 -DSTREAMS=2 -DOPS=1 -DMODES=1 -DCAP=1 | fs/lifecycle.go SessionEnded | no dirty data under a new writer
NO_CLAIM_REST    | -DNO_TIME -DANSWERED -DSTREAMS=2 -DOPS=1 -DMODES=1 -DCAP=2 | lockserver/clerk_claims.go claim | what comes beside Claimed is taken
NO_UNTOLD        | -DNO_TIME -DANSWERED -DIMPLICIT -DSTREAMS=2 -DOPS=1 -DMODES=1 -DCAP=1 | lockserver/clerk_claims.go claimed | an implicit lock given up while claiming is told
END
}

# Guards without which acknowledged writes are lost: with no other invariant looked at (-DLOST_ONLY), that is found. switch | sizes
losses() {
	cat <<'END'
NO_SEQ_CHECK     | -DNO_TIME -DFAULTS=1 -DRECORDS_ONLY -DOPS=1 -DMODES=1 -DCAP=1
NO_GAP_CHECK     | -DOPS=2 -DPIPE=2 -DMODES=1 -DCAP=1
NO_FENCE_CHECK   | -DOPS=1 -DMODES=1 -DCAP=1
NO_DONE_INDEX    | -DOPS=1 -DMODES=1 -DCAP=1
NO_FENCE         | -DOPS=1 -DMODES=1 -DCAP=1
NO_AWAIT         | -DNO_TIME -DNR=2 -DOPS=1 -DMODES=1 -DCAP=1 -DGRANTS=2
NO_FLOOR         | -DNO_TIME -DSTREAMS=2 -DOPS=1 -DMODES=1 -DCAP=1
LAST_INDEX       | -DNO_TIME -DEVICT -DOPS=1 -DCAP=1 -DMODES=1
NO_COMMON        | -DNO_TIME -DFORGET -DEVICT -DOPS=1 -DMODES=1 -DCAP=1
NO_NUMBER_SERVER | -DNO_TIME -DFAULTS=1 -DOPS=1 -DMODES=1 -DCAP=2
NO_NUMBER_CLIENT | -DNO_TIME -DFAULTS=1 -DOPS=1 -DMODES=1 -DCAP=3
NO_RELEASE_EPOCH | -DNO_TIME -DHELD -DNR=2 -DOPS=1 -DMODES=1 -DCAP=2 -DGRANTS=3
NO_STREAM_SERVER | -DNO_TIME -DSTREAMS=2 -DFAULTS=2 -DOPS=1 -DMODES=1 -DCAP=2 -DGRANTS=3
NO_STREAM_CLIENT | -DNO_TIME -DSTREAMS=2 -DFAULTS=2 -DOPS=1 -DMODES=1 -DCAP=2 -DGRANTS=2
NO_EPOCH_CLIENT  | -DNO_TIME -DNR=2 -DOPS=1 -DMODES=1 -DCAP=2 -DGRANTS=2
NO_LEAVE         | -DNO_TIME -DNR=2 -DOPS=1 -DMODES=1 -DCAP=2 -DGRANTS=2
NO_FLUSH         | -DOPS=1 -DMODES=1 -DCAP=1
NO_MIN_INDEX     | -DOPS=1 -DMODES=1 -DCAP=1
REPLAY           | -DSESSIONS=2 -DSTREAMS=2 -DOPS=1 -DMODES=1 -DCAP=1
END
}
