/*
 * The pool's protocol: grants, Put, the mover, direct writes, revivals, the collector and healing.
 * pool.md states the protocol. pool.sh lists the configurations, and the switches that each remove one guard.
 *
 * There is one piece of one file, and one segment. Each disk is on a node of its own. Every step is one atomic option
 * of a loop, so the state holds no program counters. Sets of slots, disks, versions and copy ids are bit masks.
 *
 * The segment here has copies. -DPARITY selects the processes of pool_layouts.pml instead, for shards and conversions.
 */

#define only(i) (1 << (i))
#define has(set, i) (((set) >> (i)) & 1)
#define add(set, i) set = set | only(i)
#define remove(set, i) set = set & ~only(i)
#define several(set) (((set) & ((set) - 1)) != 0)

#define invariant(holds, report) :: d_step { !(holds) -> printf(report); assert(false) }

#ifdef GOAL
#define reach(goal, now) if :: GOAL == goal && (now) -> printf("REACHED\n"); assert(false) :: else fi
#else
#define reach(goal, now) skip
#endif

#ifdef PARITY
#include "pool_layouts.pml"
#else

#ifndef WRITERS
#define WRITERS 1       /* file servers, at most 2 */
#endif
#ifndef SLOTS
#define SLOTS 1         /* slots of the segment, at most 2 */
#endif
#ifndef WRITES
#define WRITES 0        /* overwrites of the piece */
#endif
#ifndef SNAPSHOTS
#define SNAPSHOTS 0     /* snapshots, one after another */
#endif
#ifndef HEALS
#define HEALS 0         /* copies that the leader adds */
#endif
/* These are 0 unless the configuration sets them to 1. */
#ifndef POOLED
#define POOLED 0        /* the piece starts in slot 0 */
#endif
#ifndef DEGRADED
#define DEGRADED 0      /* the segment starts with one copy */
#endif
/*
 * FENCE, POWER, LOSS   sessions end; nodes lose power; one disk is lost
 * REVIVE               writers restore the piece from the snapshot, any number of times
 * BAD_DROP, BAD_PUT    defects: a slot in use is dropped; a writer sends other bytes to a slot that it has used
 * LOST_ONLY            check only that no data is lost
 * GOAL=name            check only that the named goal is never reached, so that the counterexample reaches it
 */

#if HEALS
#define DISKS 3
#else
#define DISKS 2
#endif
#define None 3          /* no slot, or no writer */
#define Revives 7       /* this bit of a record's version says that the record revives its new slot */
#define Zeros 7         /* a version of the piece that nobody wrote */

#ifdef GOAL
mtype = { rewritten, cancelled, fencedPut, held, freed, stopped, unsynced, healed, lateOrder, reopened, direct, fallback,
	revived, voided, tooLate };
#endif

/* ---- the replicated state ---- */

typedef view {
	byte version;   /* what a read must return; also Inode.Change. 0 if the view does not exist */
	byte slot = None        /* the pointer; None if the piece is in the store */
}
view file, snapshot;
byte snapshots;                 /* the number taken, and so the id of the latest */
byte granted, live, dropped, free;      /* slots; the others are unused */
byte grantee[SLOTS];
byte fenced;                    /* writers */
bit closed;
byte pending, complete;         /* disks */
byte copyID[DISKS];             /* stands for the index of the entry that created the listed copy */
byte lastID = 1;
#define listed (pending | complete)
#define adopted (live | dropped)

/* ---- messages: once sent, each may arrive at any time, any number of times, or never ---- */

byte putVersions[SLOTS], putDisks[SLOTS];
byte punchOrders;               /* slots that some table has called free */
byte createOrders[DISKS], deleteOrders[DISKS], doneReports[DISKS];      /* copy ids */

/* ---- disks ---- */

typedef disk {
	byte id;        /* of the copy on the disk; 0 if there is none */
	byte data[2];   /* the version in each slot; 0 for a hole */
	byte dirty;     /* slots that are written but not synced */
	byte punched;   /* slots that the node knows to be free */
	bit pulling;
	byte wanted;    /* slots that are left to pull */
	byte pulled     /* the version that was fetched for the first of them, and is not written yet */
}
disk D[3];
byte lost;
#define synced(d, s, v) (D[d].data[s] == (v) && !has(D[d].dirty, s))

/* ---- file servers ---- */

typedef writer {
	byte slots;     /* slots that the writer believes it may adopt */
	byte fresh;     /* those of them that it has not sent */
	byte copies;    /* the disks that the grant names */
	view move;      /* what the mover has read, and the slot that it fills */
	byte awaited    /* disks that have not acknowledged the Put */
}
writer W[WRITERS];
view cache;                     /* the piece with the queued records of the lock's holder */
byte holder = None;             /* the writer with queued changes of the piece; the lock cannot leave it */
byte writes;
/* Records whose operations have returned: version, new pointer, old pointer. Version 0 ends the grant. */
chan queue[WRITERS] = [2] of { byte, byte, byte };
bit refused;                    /* a record has adopted a slot that was not granted to its writer */

/* ---- the collector ---- */

#define Idle 0
#define ReadFile 1
#define List 2
#define ReadSnapshot 3
#define Propose 4
byte phase, candidates, listedSnapshot;
bit alarm, badDrop;
bit revival;                    /* the segment's last revival is later than the table with which this pass began */

byte i, version, newSlot, oldSlot;      /* scratch; 0 between steps, so that equal states compare equal */

/* ---- grants, the mover and records ---- */

#define unusedSlots ((only(SLOTS) - 1) & ~(granted | adopted | free))
#define first(slots) (has(slots, 0) -> 0 : 1)
#define mayLock(w) (!has(fenced, w) && (holder == None || holder == w))
#define hasRoom(w) (len(queue[w]) < 2)

#ifdef NO_TWO_COPIES
#define takesWrites (!closed && listed)
#elif defined(NO_CLOSE)
#define takesWrites several(complete)
#else
#define takesWrites (!closed && several(complete))
#endif
#define mayGrant(w) (takesWrites && unusedSlots && !has(fenced, w) && !W[w].copies && len(queue[w]) == 0)

#ifdef NO_SYNC
#define acknowledges(d, s, v) (D[d].data[s] == (v))
#else
#define acknowledges(d, s, v) synced(d, s, v)
#endif
#define mayAck(w, d) (has(W[w].awaited, d) && acknowledges(d, W[w].move.slot, W[w].move.version))

#ifdef NO_ALL_COPIES
#define putDone(w) (W[w].awaited != W[w].copies)
#else
#define putDone(w) (W[w].awaited == 0)
#endif

#ifdef NO_CHANGE_CHECK
#define unchanged(w) (cache.slot == None)       /* the piece is still in the store */
#else
#define unchanged(w) (cache.version == W[w].move.version)
#endif

/* The piece's last write has not left the writer, and still carries its data. */
#define waits(w) (cache.slot == None && queue[w]??[eval(cache.version), None, _])
#ifdef EARLY_REWRITE
#define mayRewrite(w) unchanged(w)
#elif defined(STALE_REWRITE)
#define mayRewrite(w) putDone(w)
#else
#define mayRewrite(w) (putDone(w) && unchanged(w))
#endif

#ifdef NO_FENCED_RECORD
#define mayApply(w) true
#else
#define mayApply(w) (!has(fenced, w))
#endif

inline grant(w, set) {
	W[w].slots = set; W[w].fresh = W[w].slots; W[w].copies = complete;
	granted = granted | W[w].slots;
	for (i : 0 .. SLOTS - 1) { grantee[i] = (has(W[w].slots, i) -> w : grantee[i]) }
	i = 0;
	printf("writer %d is granted the slot set %d\n", w, W[w].slots)
}

inline release(slots) {
	free = free | (slots); punchOrders = punchOrders | (slots);
	granted = granted & ~free; live = live & ~free; dropped = dropped & ~free
}

inline endGrant(w) {
	for (i : 0 .. SLOTS - 1) {
		if
		:: has(granted, i) && grantee[i] == w -> release(only(i)); grantee[i] = 0
		:: else
		fi
	}
	i = 0;
	printf("the grant of writer %d ends\n", w)
}

inline endMove(w) { W[w].move.version = 0; W[w].move.slot = None; W[w].awaited = 0 }

inline forgetGrant(w) { W[w].slots = 0; W[w].fresh = 0; W[w].copies = 0 }

inline drop(s) {
	if
	:: has(live, s) -> remove(live, s); add(dropped, s)
	:: else
	fi
}

/* A record adopts the new slot and drops the old one. Only a restore changes the pointer in another way. */
inline change(w, content, pointer) {
	queue[w]!content, pointer, cache.slot;
	cache.version = content; cache.slot = pointer; holder = w
}

/* The session ends, for example at a recall's deadline. The writer's Puts and records stay in flight. */
inline fence(w) {
	printf("writer %d is fenced\n", w);
	add(fenced, w);
#ifndef NO_END_AT_FENCE
	endGrant(w);
#endif
	if
	:: holder == w -> holder = None; cache.version = file.version; cache.slot = file.slot
	:: else
	fi;
	forgetGrant(w); endMove(w)
}

#ifdef REVIVE_FREE
#define mayRevive(s) true
#else
#define mayRevive(s) has(adopted, s)
#endif

inline apply(w) {
	queue[w]?version, newSlot, oldSlot;
	if
	:: version == 0 -> endGrant(w)
#ifdef REVIVE
	:: has(version, Revives) && !mayRevive(newSlot) ->
		printf("the revival by writer %d is refused\n", w);
		reach(tooLate, true);
		fence(w)
	:: has(version, Revives) && mayRevive(newSlot) ->
		remove(version, Revives);
		printf("the record of writer %d revives slot %d\n", w, newSlot);
		reach(revived, has(dropped, newSlot) && has(live, oldSlot));
		file.version = version; file.slot = newSlot;
		remove(dropped, newSlot); add(live, newSlot); revival = (phase != Idle);
		drop(oldSlot)
#endif
	:: else ->
		printf("the record of writer %d is applied: version %d\n", w, version);
		reach(direct, newSlot != None && oldSlot != None && version != file.version);
		reach(fallback, newSlot == None && W[w].move.version == version && (W[w].awaited & lost));
		file.version = version; file.slot = newSlot;
		if
		:: newSlot != None ->
			refused = refused || !has(granted, newSlot) || grantee[newSlot] != w;
			remove(granted, newSlot); add(live, newSlot); grantee[newSlot] = 0;
			reach(rewritten, oldSlot != None);
			reach(reopened, has(putDisks[newSlot], 2))
		:: else
		fi;
		drop(oldSlot)
	fi;
	version = 0; newSlot = 0; oldSlot = 0;
	holder = (holder == w && file.version == cache.version && file.slot == cache.slot -> None : holder)
}

inline ack(w, d) { remove(W[w].awaited, d); printf("disk %d acknowledges the Put of writer %d\n", d, w) }

proctype Writer(byte w) {
	do
	:: d_step { mayGrant(w) -> grant(w, only(first(unusedSlots))) }
#if SLOTS - POOLED > 1
	:: d_step { mayGrant(w) && several(unusedSlots) -> grant(w, unusedSlots) }
#endif
	:: d_step { writes < WRITES && mayLock(w) && hasRoom(w) ->
		writes++; change(w, writes + 1, None);
		printf("writer %d writes version %d to the store\n", w, cache.version) }
	:: d_step { W[w].fresh && !W[w].move.version && mayLock(w) ->
		i = first(W[w].fresh); remove(W[w].fresh, i);
		W[w].move.slot = i; W[w].move.version = cache.version; W[w].awaited = W[w].copies;
		add(putVersions[i], cache.version); putDisks[i] = W[w].copies;
		printf("writer %d sends version %d to slot %d\n", w, cache.version, i); i = 0 }
	:: d_step { mayAck(w, 0) -> ack(w, 0) }
	:: d_step { mayAck(w, 1) -> ack(w, 1) }
	:: d_step { mayAck(w, 2) -> ack(w, 2) }
	:: d_step { W[w].move.version && putDone(w) && mayLock(w) && hasRoom(w) ->
		if
		:: unchanged(w) ->
			change(w, cache.version, W[w].move.slot);
			printf("writer %d points the piece to slot %d\n", w, cache.slot)
		:: else ->
			printf("writer %d cancels its move\n", w);
			reach(cancelled, true)
		fi;
		endMove(w) }
	:: d_step { W[w].move.version && mayLock(w) && waits(w) && mayRewrite(w) ->
		queue[w]??eval(cache.version), None, oldSlot;
		cache.slot = oldSlot; oldSlot = 0; change(w, cache.version, W[w].move.slot); endMove(w);
		printf("writer %d rewrites its waiting write to point to slot %d\n", w, cache.slot) }
#ifdef BAD_PUT
	:: d_step { W[w].move.version ->
		add(W[w].fresh, W[w].move.slot); endMove(w);
		printf("writer %d will use its slot again\n", w) }
#endif
	/* The reply to a recall or to a failed Put. Both can happen at any time. */
	:: d_step { W[w].copies && hasRoom(w) ->
		queue[w]!0, None, None; forgetGrant(w);
#ifndef NO_CANCEL
		endMove(w);
#endif
		printf("writer %d gives up its grant\n", w) }
	:: d_step { len(queue[w]) > 0 && mayApply(w) -> apply(w) }
#ifdef FENCE
	:: d_step { !fenced -> fence(w) }
#endif
#ifdef REVIVE
	/* Nothing pins the snapshot while the record waits. */
	:: d_step { snapshot.slot != None && snapshot.slot != cache.slot && mayLock(w) && hasRoom(w) ->
		queue[w]!snapshot.version | only(Revives), snapshot.slot, cache.slot;
		cache.version = snapshot.version; cache.slot = snapshot.slot; holder = w;
		printf("writer %d restores version %d from the snapshot\n", w, cache.version) }
#endif
#ifdef END_BY_TIMEOUT
	:: d_step { granted -> endGrant(w) }
#endif
	od
}

/* ---- snapshots and the collector ---- */

#define snapshotList (snapshot.version -> snapshots : 0)

#ifdef NO_DROP_PROOF
#define collectable (granted | adopted)
#else
#define collectable dropped
#endif

#ifdef NO_VOID_ALARM
#define explained false
#else
#define explained revival
#endif

#ifdef NO_VOID_FREE
#define voids (candidates & ~dropped)   /* the table checks only that the slots are dropped */
#else
#define voids revival
#endif

inline endPass() { phase = Idle; candidates = 0; listedSnapshot = 0; revival = 0 }

proctype Collector() {
	do
	:: d_step { snapshots < SNAPSHOTS && !snapshot.version ->
		snapshots++; snapshot.version = file.version; snapshot.slot = file.slot;
		printf("the snapshot is taken\n") }
	:: d_step { snapshot.version -> snapshot.version = 0; snapshot.slot = None; printf("the snapshot is removed\n") }
#ifdef BAD_DROP
	:: d_step { !badDrop && live ->
		badDrop = 1; dropped = dropped | live; live = 0;
		printf("the slot in use is dropped by a defect\n") }
#endif
#ifdef REUSE_SLOTS
	:: d_step { free -> free = 0; printf("the free slots become unused\n") }
#endif
	:: d_step { phase == Idle && collectable && !alarm ->
		candidates = collectable; phase = ReadFile;
#ifdef LIST_FIRST
		listedSnapshot = snapshotList;
#endif
		printf("the collector starts with the slot set %d\n", candidates) }
	:: d_step { phase == ReadFile ->
		printf("the collector reads the live view\n");
#ifndef NO_LIVE_PROOF
		alarm = has(candidates, file.slot) && !explained;
#endif
#ifdef NO_VOID_FREE
		remove(candidates, file.slot);  /* not even this saves the data */
#endif
		reach(stopped, alarm);
		phase = (alarm -> Idle : List) }
	:: d_step { phase == List ->
#ifndef LIST_FIRST
		listedSnapshot = snapshotList;
		printf("the collector lists the snapshots\n");
#endif
		phase = (listedSnapshot -> ReadSnapshot : Propose) }
	:: d_step { phase == ReadSnapshot && listedSnapshot == snapshotList ->
#ifndef NO_SNAPSHOT_PROOF
		printf("the collector reads the snapshot\n");
		reach(held, has(candidates, snapshot.slot));
		remove(candidates, snapshot.slot);
#endif
		listedSnapshot = 0; phase = Propose }
#ifdef NO_KEEP
	:: d_step { phase == ReadSnapshot -> phase = Propose; printf("the collector ignores a failed read\n") }
#endif
	:: d_step { phase != Idle -> endPass(); printf("the collector gives up: a read fails, or the leader changes\n") }
	:: d_step { phase == Propose && voids ->
		printf("the free is void\n");
		reach(voided, has(candidates & dropped, snapshot.slot));
		endPass() }
	:: d_step { phase == Propose && !voids ->
		candidates = candidates & adopted;
		printf("the slot set %d is freed\n", candidates);
		release(candidates); endPass() }
	od
}

/* ---- a node and its disk ---- */

#ifdef NO_WRITE_ONCE
#define vacant(d, s, v) (D[d].data[s] != (v))
#else
#define vacant(d, s, v) (D[d].data[s] == 0)
#endif

#ifdef NO_PUT_FREE_CHECK
#define putAllowed(d, s) true
#else
#define putAllowed(d, s) (!has(D[d].punched, s))
#endif
#define mayPut(d, s, v) \
	(D[d].id && has(putDisks[s], d) && has(putVersions[s], v) && vacant(d, s, v) && putAllowed(d, s))

#ifdef NO_PULL_FREE_CHECK
#define pullAllowed(d, s) true
#else
#define pullAllowed(d, s) (!has(D[d].punched, s))
#endif

#ifdef NO_VERIFY
#define supplies(from, s) true
#else
#define supplies(from, s) D[from].data[s]
#endif
#define mayFetch(d, from) (D[d].wanted && !D[d].pulled && supplies(from, first(D[d].wanted)))

#ifdef NO_PULL_SYNC
#define pullDone(d) (!D[d].wanted)
#elif defined(NO_MISSING)
#define pullDone(d) (!D[d].dirty)
#else
#define pullDone(d) (!D[d].wanted && !D[d].dirty)
#endif

#ifdef NO_CREATE_ID
#define mayCreate(d, n) (has(createOrders[d], n) && !has(lost, d) && D[d].id != n)
#else
#define mayCreate(d, n) (has(createOrders[d], n) && !has(lost, d) && D[d].id < n)
#endif

#ifdef NO_DELETE_ID
#define mayDelete(d) deleteOrders[d]
#elif defined(DELETE_UNLISTED)
#define mayDelete(d) (has(deleteOrders[d], D[d].id) || D[d].id > 1)     /* the first table lacks all later copies */
#else
#define mayDelete(d) has(deleteOrders[d], D[d].id)
#endif

inline store(d, s, v) {
	D[d].data[s] = v; add(D[d].dirty, s);
	printf("disk %d writes version %d to slot %d\n", d, v, s)
}

inline put(d, s, v) { reach(fencedPut, fenced == only(WRITERS) - 1 && has(free, s)); store(d, s, v) }

inline erase(d, slots) {
	D[d].data[0] = (has(slots, 0) -> 0 : D[d].data[0]);
	D[d].data[1] = (has(slots, 1) -> 0 : D[d].data[1]);
	D[d].dirty = D[d].dirty & ~(slots)
}

inline endPull(d) { D[d].pulling = 0; D[d].wanted = 0; D[d].pulled = 0 }

inline wipe(d) { erase(d, 3); endPull(d); D[d].id = 0 }

/* The new copy takes over the slots of an older copy on the disk. */
inline create(d, n) { D[d].id = n; endPull(d); printf("disk %d labels its copy %d\n", d, n) }

inline fetch(from) {
	version = D[from].data[first(D[d].wanted)];
	D[d].pulled = (version -> version : Zeros); version = 0;
	printf("disk %d fetches a slot from disk %d\n", d, from)
}

inline punch(d, s) {
	printf("disk %d punches slot %d\n", d, s);
	reach(freed, POOLED && s == 0);
	erase(d, only(s)); add(D[d].punched, s)
}
#define mayPunch(d, s) (D[d].id && has(punchOrders & ~D[d].punched, s))

#define slotSteps(s) \
	:: d_step { mayPut(d, s, 1) -> put(d, s, 1) } \
	:: d_step { mayPut(d, s, 2) -> put(d, s, 2) } \
	:: d_step { mayPunch(d, s) -> punch(d, s) }
#if WRITES > 1 || HEALS > 2 || SLOTS > 2 || WRITERS > 2
#error "the steps cover one overwrite, two added copies, two slots and two writers"
#endif

proctype Node(byte d) {
	do
	slotSteps(0)
#if SLOTS > 1
	slotSteps(1)
#endif
	:: d_step { D[d].dirty -> D[d].dirty = 0; printf("disk %d syncs\n", d) }
#ifdef POWER
	:: d_step { D[d].dirty || D[d].pulling ->
		printf("disk %d loses power\n", d);
		reach(unsynced, D[d].dirty && D[d].pulling);
		i = D[d].dirty; erase(d, i); i = 0; endPull(d) }
#endif
#ifdef LOSS
	:: d_step { !lost -> add(lost, d); wipe(d); D[d].punched = 0; printf("disk %d is lost\n", d) }
#endif
#ifdef DELETE_BY_AGE
	:: d_step { has(granted, 0) && D[d].data[0] -> erase(d, 1); printf("disk %d deletes an unadopted slot\n", d) }
#endif
#if HEALS
	:: d_step { mayCreate(d, 2) -> create(d, 2) }
	:: d_step { mayCreate(d, 3) -> create(d, 3) }
	:: d_step { D[d].id && mayDelete(d) -> wipe(d); printf("disk %d deletes its copy\n", d) }
	:: d_step { has(pending, d) && D[d].id == copyID[d] && !D[d].pulling && !has(doneReports[d], D[d].id) ->
#ifdef NO_PULL_DROPPED
		D[d].wanted = live;
#elif defined(STALE_PULL)
		D[d].wanted = POOLED;   /* the adopted slots of the first table */
#else
		D[d].wanted = adopted;
#endif
		D[d].pulling = 1; printf("disk %d starts to pull the slot set %d\n", d, D[d].wanted) }
	:: d_step { mayFetch(d, (d + 1) % 3) -> fetch((d + 1) % 3) }
	:: d_step { mayFetch(d, (d + 2) % 3) -> fetch((d + 2) % 3) }
	:: d_step { D[d].wanted && (D[d].pulled || has(D[d].punched, first(D[d].wanted))) ->
		i = first(D[d].wanted);
		if
		:: D[d].pulled && !D[d].data[i] && pullAllowed(d, i) -> version = D[d].pulled; store(d, i, version)
		:: else
		fi;
		remove(D[d].wanted, i); D[d].pulled = 0; i = 0; version = 0 }
	:: d_step { D[d].pulling && pullDone(d) ->
		add(doneReports[d], D[d].id); endPull(d);
		printf("disk %d reports that copy %d is done\n", d, D[d].id) }
#endif
	od
}

/* ---- the healer's entries for one disk: any may be proposed at any time, and the state machine checks it ---- */

#if HEALS
#ifdef NO_RECALL
#define quiet closed
#else
#define quiet (closed && !granted)
#endif

#ifdef NO_REPORT_ID
#define reported(d) doneReports[d]
#else
#define reported(d) has(doneReports[d], copyID[d])
#endif

#ifdef COUNT_PENDING
#define surplus(d) several(listed & ~only(d))
#elif defined(CHECK_AT_PROPOSAL)
byte proposed;
#define surplus(d) has(proposed, d)
#else
#define surplus(d) several(complete & ~only(d))
#endif

proctype Healer(byte d) {
	do
	:: d_step { d == 0 && !closed && lastID <= HEALS -> closed = 1; printf("the segment closes\n") }
	:: d_step { d == 0 && closed && !pending && unusedSlots -> closed = 0; printf("the segment opens\n") }
	:: d_step { quiet && lastID <= HEALS && !has(listed, d) ->
		lastID++; copyID[d] = lastID; add(pending, d); add(createOrders[d], lastID);
		printf("the copy %d on disk %d is pending\n", lastID, d) }
	:: d_step { has(pending, d) && reported(d) ->
		remove(pending, d); add(complete, d);
		printf("the copy on disk %d is complete\n", d);
		reach(healed, live && lost && !(listed & lost) && several(complete));
		reach(lateOrder, live && deleteOrders[d]) }
#ifdef CHECK_AT_PROPOSAL
	:: d_step { has(listed, d) && several(complete & ~only(d)) ->
		add(proposed, d); printf("the leader proposes to remove the copy on disk %d\n", d) }
#endif
	:: d_step { has(listed, d) && (surplus(d) || has(lost, d)) ->
		add(deleteOrders[d], copyID[d]); copyID[d] = 0; remove(pending, d); remove(complete, d);
		printf("the copy on disk %d is removed from the table\n", d) }
	od
}
#endif

/* ---- invariants ---- */

#define serves(d, v) (has(complete, d) && synced(d, v.slot, v.version))
#define readable(v) (v.slot == None || serves(0, v) || serves(1, v) || serves(2, v))
#define whole(d, v) (!has(complete & ~lost, d) || serves(d, v))
#define replicated(v) (v.slot == None || whole(0, v) && whole(1, v) && whole(2, v) && (lost || several(complete)))
#define refilled(d) (has(D[d].punched, 0) && D[d].data[0] || has(D[d].punched, 1) && D[d].data[1])
#define orphaned(s) (has(granted, s) && has(fenced, grantee[s]) || has(live, s) && file.slot != s)

init {
	d_step {
		file.version = 1; file.slot = (POOLED -> 0 : None); live = POOLED;
		for (i : 0 .. 1 - DEGRADED) { add(complete, i); copyID[i] = 1; D[i].id = 1; D[i].data[0] = POOLED }
		cache.version = 1; cache.slot = file.slot; i = 0
	}
	atomic {
		run Collector(); run Writer(0); run Node(0); run Node(1);
#if WRITERS > 1
		run Writer(1);
#endif
#if HEALS
		run Node(2); run Healer(0); run Healer(1); run Healer(2);
#endif
	}
#ifndef GOAL
	do
	invariant(readable(file) && readable(snapshot), "VIOLATED: no data lost\n")
#ifndef LOST_ONLY
	invariant(replicated(file) && replicated(snapshot), "VIOLATED: complete copies\n")
	invariant(!refused, "VIOLATED: no record refused\n")
	invariant(!has(free, file.slot) && !has(free, snapshot.slot), "VIOLATED: no pointer to a free slot\n")
	invariant(!(refilled(0) || refilled(1) || refilled(2) || orphaned(0) || orphaned(SLOTS - 1)), "VIOLATED: no leak\n")
	invariant(!alarm || badDrop, "VIOLATED: no false alarm\n")
#endif
	od
#endif
}

#endif /* PARITY */
