/*
 * The pool's layouts: Put with parity, rebuilding, and conversions between two copies and 2+1. pool.pml includes this
 * file with -DPARITY. pool.md states the protocol, and pool.sh lists the configurations and the guards' switches.
 *
 * There is one slot with one row of two blocks, and m is 1. Without SWITCH, each disk is a failure domain. A name is a
 * pair of a shard and a disk; it identifies a table entry and its file. There is no arithmetic: a file has the right
 * bytes, wrong bytes or none. Sets of names, disks, blocks and ids are bit masks.
 */

#ifndef DISKS
#define DISKS 3         /* 3 or 4. Copies go to the first two disks, and 2+1 to the last three */
#endif
#ifndef K
#define K 2             /* of the first layout */
#endif
#ifndef CONVERTS
#define CONVERTS 0      /* layouts that the leader adds */
#endif
#ifndef HEALS
#define HEALS 0         /* single shards that the leader adds */
#endif
#ifndef TARGETS
#define TARGETS (only(DISKS) - 1)       /* the disks that may get those shards */
#endif
/* These are 0 unless the configuration sets them to 1. */
#ifndef PUT
#define PUT 0           /* the slot starts unused, not live */
#endif
#ifndef SPARSE
#define SPARSE 0        /* the writer stores no block 1 */
#endif
#ifndef DEGRADED
#define DEGRADED 0      /* the first layout has lost its shard on disk 1 */
#endif
#ifndef TRUNCATE
#define TRUNCATE 0      /* a truncation may take block 1 out of the pointer's mask */
#endif
#ifndef BAD_CODE
#define BAD_CODE 0      /* a defect: encoding and decoding may give wrong bytes */
#endif
/*
 * POWER, LOSS          nodes lose power; one disk is lost
 * PROPOSALS            the leader checks each removal, and two may be in flight. Otherwise any may arrive at any time
 * DAMAGE               the table may call a shard incomplete although it holds this slot
 * SWITCH               disks 1 to 3 share a box, and the failure domains change between disks and boxes at any time
 * LOST_ONLY, GOAL      as in pool.pml
 */
#if CONVERTS + HEALS > 2
#error "the steps cover two additions"
#endif

#ifdef GOAL
mtype = { adopted, rebuilt, moved, widened, narrowed, abandoned, rescued, retried, refused, outlived, grown, shrunk };
#endif

/* ---- names ---- */

#define Copy 0          /* k = 1 */
#define Data0 1         /* k = 2, with the indexes 0 to 2 */
#define Data1 2
#define Parity 3
#define Names 16

#define name(shard, d) (4 * (shard) + (d))
#define shardOf(n) ((n) / 4)
#define diskOf(n) ((n) % 4)
#define holders(names, shard) (((names) >> 4 * (shard)) & 15)
#define onDisks(disks) ((disks) * 4369)         /* 0x1111: every shard on those disks */
#define layout(k) (15 ^ (k - 1) * 65535)        /* 0x000f and 0xfff0; an inline's argument cannot be a conditional */
#define layoutOf(n) (shardOf(n) == Copy -> layout(1) : layout(2))

#define TwoCopies 3
#define TwoPlusOne ((only(name(Data0, 0)) | only(name(Data1, 1)) | only(name(Parity, 2))) << (DISKS - 3))
#define FirstLayout ((K == 1 -> TwoCopies : TwoPlusOne) & ~onDisks(DEGRADED * only(1)))

/* ---- the replicated state ---- */

#define Unused 0
#define Granted 1
#define Live 2
byte slot = (PUT -> Unused : Live);
#define HeadMask (SPARSE -> 1 : 3)
byte pointerMask = HeadMask;
int pending, missing, complete;         /* names; a listed entry is in one of the three */
byte entryID[Names];
byte converts, heals;
byte forgotten;                         /* disks */
bit acrossBoxes;                        /* the settings name no home node */
#define listed (pending | missing | complete)
#define lastID (1 + converts + heals)

/* ---- messages: once sent, each may arrive at any time, any number of times, or never ---- */

int putShards;                          /* names */
bit putWrongParity;
byte createOrders[Names], doneReports[Names];   /* ids */
byte discardOrder[Names];               /* the highest id; an order also deletes an older file of that name */

/* ---- disks ---- */

byte fileID[Names];                     /* 0 if there is no file */
int written, dirty, wrong;              /* names whose file has the slot; has not synced it; has wrong bytes in it */
byte lost;                              /* disks */
#define right (written & ~wrong)
#define durable (written & ~wrong & ~dirty)

byte i, a, b, c, before, after;         /* scratch; 0 between steps, so that equal states compare equal */
int names;

inline printShard(n) {
	printf("shard (%d, %d) on disk %d\n", (n < 4 -> 1 : 2), (n < 4 -> 0 : shardOf(n) - 1), diskOf(n))
}

/* ---- counting shards ---- */

#define TooFew 0
#define NoSpare 1       /* k different shards on different nodes */
#define Spare 2         /* k + m */

#define three(disks) ((disks) == 7 || (disks) == 11 || (disks) >= 13)
#define apart(x, y) (x && y && several(x | y))

/* a, b and c hold the three shards of 2+1. By Hall's theorem, hasThree says that each can have a node of its own. */
#ifdef COUNT_TWINS
#define hasTwo several(a | b | c)
#define hasThree three(a | b | c)
#elif defined(COUNT_ONE_NODE)
#define hasTwo (a && b || a && c || b && c)
#define hasThree (a && b && c)
#else
#define hasTwo (apart(a, b) || apart(a, c) || apart(b, c))
#define hasThree (apart(a, b) && apart(a, c) && apart(b, c) && three(a | b | c))
#endif

/* Disk 1 stands for its box. */
#define domains(disks, byBox) (byBox && (disks & 14) -> disks & 1 | 2 : disks)

/* Rates the best layout in a set of names. */
inline rate(set, rating, byBox) {
	names = set;
	a = holders(names, Data0); b = holders(names, Data1); c = holders(names, Parity); i = holders(names, Copy);
	a = domains(a, byBox); b = domains(b, byBox); c = domains(c, byBox); i = domains(i, byBox);
	rating = (several(i) || hasThree -> Spare : (i || hasTwo -> NoSpare : TooFew));
	names = 0; a = 0; b = 0; c = 0; i = 0
}

/* ---- decoding ---- */

/*
 * Whether the files yield a block that passes the writer's checksum. The decoder takes a block outside the mask as
 * zeros, which gives the right result only if the writer did not store that block.
 */
#define yields(files, block, mask) (holders(files, Copy) || holders(files, Data0 + block) || holders(files, Parity) && \
	(has(mask, 1 - block) -> holders(files, Data1 - block) : !has(HeadMask, 1 - block)))
#define yieldsRow(files) (yields(files, 0, HeadMask) && (SPARSE || yields(files, 1, HeadMask)))

#ifdef POINTER_MASK
#define readerMask pointerMask
#else
#define readerMask HeadMask
#endif
#define readableFrom(files) (yields(files, 0, readerMask) && (!has(pointerMask, 1) || yields(files, 1, readerMask)))
#define serving (durable & (missing | complete))
#define survives(d) readableFrom(serving & ~onDisks(only(d)))

/* Wrong bytes are noticed before they are stored: in a block by the writer's checksum, in parity by a test decode. */
#ifdef NO_TEST_DECODE
#define unnoticed(shard) (shard == Parity)
#elif defined(NO_CHECKSUM)
#define unnoticed(shard) (shard != Parity)
#else
#define unnoticed(shard) false
#endif

/* ---- the writer, and the node that encodes its Put ---- */

int awaited;            /* names that have not acknowledged the Put */

#ifdef NO_SPARE_SHARD
#define Writable NoSpare
#else
#define Writable Spare
#endif

#ifdef NO_ALL_SHARDS
#define putDone (!several(awaited))
#else
#define putDone (!awaited)
#endif

inline encode(wrongly) {
	putShards = awaited; putWrongParity = wrongly;
	printf("the first node encodes the slot and sends the shards; wrong parity: %d\n", wrongly)
}

proctype Writer() {
	do
#if PUT
	:: d_step { slot == Unused ->
		rate(complete, after, acrossBoxes);
		if
		:: after >= Writable -> slot = Granted; awaited = listed; printf("writer 0 is granted the slot, and sends it\n")
		:: else
		fi;
		after = 0 }
	:: d_step { slot == Granted && !putShards -> encode(0) }
	:: d_step { slot == Granted && !putShards && BAD_CODE && unnoticed(Parity) -> encode(1) }
	:: d_step { slot == Granted && putDone ->
		slot = Live; awaited = 0; printf("writer 0 points the piece to the slot\n");
		reach(adopted, true) }
#endif
	:: d_step { TRUNCATE && slot == Live && pointerMask == 3 -> pointerMask = 1; printf("writer 0 truncates the file\n") }
	od
}

/* ---- one file of a node ---- */

#ifdef NO_SHARD_SYNC
#define acknowledged written
#else
#define acknowledged (written & ~dirty)
#endif

#define mayCreate(n, id) (has(createOrders[n], id) && fileID[n] < id && !has(lost, diskOf(n)))
#define incomplete(n) (has(pending | missing, n) && fileID[n] == entryID[n])
#define pulls(n) (incomplete(n) && slot == Live && !has(written, n))

#ifdef MIX_LAYOUTS
#define mayMiscompute (holders(right, Copy) && (right & layout(2)))
#else
#define mayMiscompute (BAD_CODE && yieldsRow(right))
#endif

#define orderFor(shard, n) (discardOrder[name(shard, diskOf(n))] >= fileID[n])
#ifdef NO_ORDER_SHARD
#define mayDiscard(n) (orderFor(Copy, n) || orderFor(Data0, n) || orderFor(Data1, n) || orderFor(Parity, n))
#elif defined(NO_ORDER_ID)
#define mayDiscard(n) discardOrder[n]
#else
#define mayDiscard(n) (discardOrder[n] >= fileID[n])
#endif

inline erase(set) { names = set; written = written & ~names; wrong = wrong & ~names; dirty = dirty & ~names; names = 0 }

inline deleteFiles(set) {
	erase(set);
	for (i : 0 .. Names - 1) { fileID[i] = (has(set, i) -> 0 : fileID[i]) }
	i = 0
}

inline write(n, wrongly) { add(written, n); add(dirty, n); wrong = wrong | (wrongly) << n; printShard(n) }

/* The new file takes over the slots of an older file of that name. */
inline create(n, id) {
#ifdef ONE_FILE
	deleteFiles(onDisks(only(diskOf(n))) & ~only(n));
#endif
	fileID[n] = id; printf("the id %d labels the file of ", id); printShard(n)
}

proctype File(byte n) {
	do
#if PUT
	:: d_step { has(putShards & ~written, n) && fileID[n] ->
		printf("the Put writes "); write(n, putWrongParity && shardOf(n) == Parity) }
	:: d_step { has(awaited & acknowledged, n) -> remove(awaited, n); printf("the Put is acknowledged for "); printShard(n) }
#endif
	:: d_step { has(dirty, n) -> remove(dirty, n); printf("the node syncs "); printShard(n) }
#if CONVERTS + HEALS
	:: d_step { mayCreate(n, 2) -> create(n, 2) }
	:: d_step { mayCreate(n, 3) -> create(n, 3) }
	:: d_step { pulls(n) && (holders(right, shardOf(n)) || yieldsRow(right)) ->
		printf("the pull writes "); write(n, 0) }
	:: d_step { pulls(n) && unnoticed(shardOf(n)) && mayMiscompute -> printf("the pull writes wrong bytes to "); write(n, 1) }
#ifdef ABSENT_IS_ZEROS
	/* Block 1 does not arrive, so it is left out of the mask. No checksum is compared, and the test decode agrees. */
	:: d_step { pulls(n) && shardOf(n) != Data0 && yields(right, 0, HeadMask) ->
		printf("the pull takes block 1 as zeros for "); write(n, !SPARSE) }
#endif
	:: d_step { incomplete(n) && (slot != Live || has(written & ~dirty, n)) && !has(doneReports[n], fileID[n]) ->
		add(doneReports[n], fileID[n]); printf("the node reports no missing slot in "); printShard(n) }
	:: d_step { fileID[n] && mayDiscard(n) -> deleteFiles(only(n)); printf("the node discards "); printShard(n) }
#endif
	od
}

/* ---- the table's changes: the state machine checks each when it applies it ---- */

#ifdef NO_SEAL
#define sealed (slot != Unused)
#else
#define sealed (slot == Live)
#endif

#ifdef NO_DONE_ID
#define reported(n) doneReports[n]
#else
#define reported(n) has(doneReports[n], entryID[n])
#endif

#ifdef COUNT_NOT_PENDING
#define counted (complete | missing)
#else
#define counted complete
#endif

#ifdef NO_WORKING_CHECK
#define working (~0)
#else
#define working (~onDisks(lost))
#endif

inline list(set) {
	for (i : 0 .. Names - 1) {
		if
		:: has(set, i) ->
			add(pending, i); entryID[i] = lastID; add(createOrders[i], lastID);
			printf("the id %d is pending for ", lastID); printShard(i)
		:: else
		fi
	}
	i = 0
}

inline unlist(set, discards) {
	for (i : 0 .. Names - 1) {
		if
		:: has(listed & (set), i) ->
			discardOrder[i] = (discards -> entryID[i] : discardOrder[i]);
			entryID[i] = 0; remove(pending, i); remove(missing, i); remove(complete, i);
			printf("the table drops "); printShard(i)
		:: else
		fi
	}
	i = 0
}

/* Sets after to whether the names may go, if only the usable ones count among those that stay. */
inline judgeIn(set, wholeLayout, usable, byBox) {
	if
	:: wholeLayout ->
#ifdef NO_SPARE_KEPT
		before = NoSpare
#elif defined(COMPLETE_BEFORE)
		rate(counted, before, byBox)
#else
		rate(counted | missing & (set), before, byBox)
#endif
	:: else -> before = Spare
	fi;
	rate(counted & usable & ~(set), after, byBox);
	after = (after >= NoSpare && after >= before); before = 0
}

/* A layout that is worthless against the loss of a box may still be all that protects against a dead disk. */
inline judge(set, wholeLayout, usable) {
	judgeIn(set, wholeLayout, usable, acrossBoxes);
#if defined(SWITCH) && !defined(NO_DISK_COUNT)
	if
	:: after && wholeLayout -> judgeIn(set, wholeLayout, usable, false)
	:: else
	fi
#endif
}

inline applyRemoval(set, wholeLayout) {
#ifdef LEADER_CHECK_ONLY
	after = 1;
#else
	judge(set, wholeLayout, ~0);
#endif
	reach(refused, !after && (listed & (set)));
	if
	:: after ->
		reach(abandoned, wholeLayout && (pending & (set)) && (complete & (set)));
		unlist(set, true)
	:: else
	fi;
	after = 0
}

#ifdef PROPOSALS
int proposedShards;     /* names */
byte proposedLayouts;   /* values of k */
byte inFlight;
#define removal(set, wholeLayout, proposed, member) \
	:: d_step { sealed && (listed & (set)) && inFlight < 2 && !has(proposed, member) -> \
		judge(set, wholeLayout, working); \
		if \
		:: after -> add(proposed, member); inFlight++; \
			printf("the leader proposes to remove the name set 0x%x\n", listed & (set)) \
		:: else \
		fi; \
		after = 0 } \
	:: d_step { has(proposed, member) -> remove(proposed, member); inFlight--; applyRemoval(set, wholeLayout) }
#else
#define removal(set, wholeLayout, proposed, member) \
	:: d_step { sealed && (listed & (set)) -> applyRemoval(set, wholeLayout) }
#endif

#define mayAdd(n) (has(TARGETS & ~forgotten, diskOf(n)) && !has(listed, n) && (listed & layoutOf(n)))

proctype Entry(byte n) {
	do
	/* AddCopy */
	:: d_step { heals < HEALS && sealed && mayAdd(n) -> heals++; list(only(n)) }
	/* A pull may fail at any time, and its report ends the pending state. The node keeps trying. */
	:: d_step { has(pending, n) -> remove(pending, n); add(missing, n); printf("the slot is missing in "); printShard(n) }
	:: d_step { has(pending | missing, n) && reported(n) ->
		reach(retried, has(missing, n));
		remove(pending, n); remove(missing, n); add(complete, n);
		printf("the table completes "); printShard(n) }
#ifdef DAMAGE
	/* Another slot has rotted, or the report of a failed pull arrives after that of a later pull. */
	:: d_step { has(complete, n) && !missing ->
		remove(complete, n); add(missing, n); printf("the table notes another missing slot in "); printShard(n) }
#endif
	/* RemoveCopy */
	removal(only(n), false, proposedShards, n)
	od
}

/* Two copies avoid a forgotten disk. */
#define placement(k) (k == 2 -> TwoPlusOne : (forgotten & TwoCopies -> 7 & ~forgotten : TwoCopies))

proctype Layout(byte k) {
	do
	/* AddLayout */
	:: d_step { converts < CONVERTS && sealed && !(listed & layout(k)) && !(placement(k) & onDisks(forgotten)) ->
		converts++; names = placement(k); list(names); names = 0 }
	/* RemoveLayout */
	removal(layout(k), true, proposedLayouts, k)
	od
}

/* ---- faults ---- */

/* A degraded segment has had one loss. It has another only if the data survives it, and no removal is in flight. */
#if DEGRADED && defined(PROPOSALS)
#define mayLose(d) (!inFlight && survives(d))
#else
#define mayLose(d) true
#endif

proctype Disk(byte d) {
	do
#ifdef POWER
	:: d_step { dirty & onDisks(only(d)) -> erase(dirty & onDisks(only(d))); printf("disk %d loses power\n", d) }
#endif
#ifdef LOSS
	:: d_step { !lost && mayLose(d) -> add(lost, d); deleteFiles(onDisks(only(d))); printf("disk %d is lost\n", d) }
#endif
	/* Forget */
	:: d_step { has(lost & ~forgotten, d) ->
		add(forgotten, d); printf("disk %d is forgotten\n", d); unlist(onDisks(only(d)), false) }
	od
}

/* ---- invariants ---- */

#define redundant (lost || DEGRADED || survives(0) && survives(1) && survives(2) && survives(3))
#define settled(set) (listed == (set) && complete == (set) && written == (set))

/* The names that a configuration can list. Only they get processes. */
#define Converted (CONVERTS -> TwoPlusOne | 7 : 0)
#define Healed (HEALS -> onDisks(TARGETS) & (CONVERTS -> ~0 : layout(K)) : 0)

init {
	atomic {
		complete = FirstLayout; written = (PUT -> 0 : FirstLayout);
		for (i : 0 .. Names - 1) {
			entryID[i] = has(FirstLayout, i); fileID[i] = entryID[i];
			if
			:: has(FirstLayout | Converted | Healed, i) -> run File(i); run Entry(i)
			:: else
			fi
		}
		for (i : 0 .. DISKS - 1) { run Disk(i) }
		i = 0;
		run Writer(); run Layout(1); run Layout(2)
	}
	do
#ifdef SWITCH
	:: d_step { acrossBoxes = !acrossBoxes; printf("the settings change; across boxes: %d\n", acrossBoxes) }
#endif
#ifdef GOAL
	:: d_step {
		reach(grown, acrossBoxes && settled(TwoCopies));
		reach(shrunk, !acrossBoxes && settled(TwoPlusOne));
		reach(rebuilt, forgotten && (TwoPlusOne & onDisks(forgotten)) && complete == written && heals &&
			survives(0) && survives(1) && survives(2) && survives(3));
		reach(moved, !lost && heals && listed == complete && written == complete && (TwoPlusOne & ~listed));
		reach(widened, settled(TwoPlusOne));
		reach(narrowed, settled(TwoCopies));
		reach(rescued, (forgotten & TwoCopies) && settled(placement(1)));
		reach(outlived, has(complete, 0) && discardOrder[0]) }
#else
	invariant(slot != Live || readableFrom(serving), "VIOLATED: no data lost\n")
#ifndef LOST_ONLY
	invariant(slot != Live || !(complete & ~onDisks(lost) & ~durable), "VIOLATED: complete shards\n")
	invariant(slot != Live || redundant, "VIOLATED: a spare shard\n")
	invariant(!wrong, "VIOLATED: no wrong bytes\n")
#endif
#endif
	od
}
