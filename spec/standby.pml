/*
 * The erase limit: no pool disk erases a slot that the standby of a lone box's store still points to.
 * See README.md for what is modelled, the invariant and the guards.
 *
 * One file, which points to slot 0, then to slot 1, and so on. Slots are freed and erased in that order, so a count
 * stands for a set of them. The SSD may die in any state, so the invariant is checked in each, and no step adopts.
 * Every step is one atomic option of a loop. A switch takes out one guard.
 */

#ifndef ENTRIES
#define ENTRIES 3
#endif
#ifndef STANDBYS
#define STANDBYS 1
#endif
#ifndef REPLIES
#define REPLIES 1
#endif

#define MAX(a, b) ((a) > (b) -> (a) : (b))
#define MIN(a, b) ((a) < (b) -> (a) : (b))

/* ---- the committed log, as the table after each entry ---- */
byte last;
byte pointer[ENTRIES + 1];      /* the file's slot */
byte freed[ENTRIES + 1];        /* the slots below this one are free */
#define isQuiet(n) (pointer[n] == pointer[(n) - 1] && freed[n] == freed[(n) - 1])

/* ---- a standby ---- */
#define Absent 0
#define Announced 1     /* the build has taken the first of its two steps */
#define Building 2
#define Whole 3
typedef standby {
	byte phase;
	byte synced;
	byte excused            /* ghost: the slots below this one were erased because this standby had stopped */
}
standby S[STANDBYS];

/* ---- what the leader knows ---- */
typedef follower {
	bit known;
	bit whole;
	bit stopped;
	byte acked
}
follower F[STANDBYS];
follower remembered;    /* stands for the standbys from before a restart, until a whole one has reported */
bit exists;             /* survives a restart */
bit replaying;          /* with BUILD_IN_REPLAY only: the table is still that of index 0 */

/* ---- a reply to the disk's node ---- */
#define Unused 0
#define HalfRead 1
#define Sent 2
#define None 255
typedef reply {
	byte phase;
	byte stamp;             /* the free slots are freed[stamp] */
	bit limited;
	byte limit;
	byte shortLimit;        /* the limit for a disk that needs space; None if every standby has stopped */
	byte silent             /* ghost: one bit for each standby that had stopped or not reported */
}
reply R[REPLIES];

/* ---- the disk ---- */
reply latest;
byte planned;           /* the index of the step, which erases freed[planned]; 0 is no step */
byte erased;            /* the slots below this one are gone */

#ifdef GOAL
byte reached;
#define erasedWithin 1
#define erasedOverQuiet 2
#define erasedPastIgnored 3
#define lostByException 4
#define reach(goal, now) if :: GOAL == goal && (now) -> reached = 1 :: else fi
#else
#define reach(goal, now) skip
#endif

byte i;         /* a loop counter, 0 between steps */
#define eachStandby for (i : 0 .. STANDBYS - 1)
#define other(s) (STANDBYS - 1 - (s))
#define follows(s) (F[s].whole && !F[s].stopped)
#define isNewest(s) (S[s].phase == Whole && (S[other(s)].phase != Whole || S[other(s)].synced <= S[s].synced))
#define lacksSlot(s) (pointer[S[s].synced] < erased)

#ifdef IGNORE_EARLY
#define isIgnored(s) (F[s].stopped && F[other(s)].known && !F[other(s)].stopped)
#else
#define isIgnored(s) (F[s].stopped && follows(other(s)))
#endif
#ifdef NO_BUILD_LIMIT
#define counts(s) (F[s].whole && !isIgnored(s))
#else
#define counts(s) (F[s].known && !isIgnored(s))
#endif

inline forget(f) { f.known = 0; f.whole = 0; f.stopped = 0; f.acked = 0 }
inline clear(r) { r.phase = Unused; r.stamp = 0; r.limited = 0; r.limit = 0; r.shortLimit = 0; r.silent = 0 }

inline append(moves, frees) {
	pointer[last + 1] = pointer[last] + moves;
	freed[last + 1] = freed[last] + frees;
	last++
}

/* ---- the leader's reply ---- */

inline include(r, f) {
	r.shortLimit = (r.limited -> r.shortLimit : None);
#ifdef ONE_STOP_FREES_ALL
	r.shortLimit = (f.stopped -> None : MIN(r.shortLimit, f.acked));
#else
	r.shortLimit = (f.stopped -> r.shortLimit : MIN(r.shortLimit, f.acked));
#endif
	r.limit = (r.limited -> MIN(r.limit, f.acked) : f.acked);
	r.limited = 1
}

inline raise(r) {
#ifdef RAISE_PAST_CHANGE
	if :: r.limited && last > 0 && isQuiet(last) -> r.limit = last :: else fi
#else
	do
	:: r.limited && r.limit < last && isQuiet(r.limit + 1) -> r.limit++
	:: else -> break
	od;
	do
	:: r.limited && r.shortLimit < last && isQuiet(r.shortLimit + 1) -> r.shortLimit++
	:: else -> break
	od
#endif
}

inline readLimit(r) {
#ifndef NO_LIMIT
	if :: remembered.known -> include(r, remembered) :: else fi;
	eachStandby { if :: counts(i) -> include(r, F[i]) :: else fi };
#endif
	raise(r);
	eachStandby { if :: r.limited && r.shortLimit > r.limit && (F[i].stopped || !F[i].known) -> r.silent = r.silent | (1 << i) :: else fi };
	i = 0;
	printf("the leader reads the limit: present %d, index %d, for a full disk %d\n", r.limited, r.limit, r.shortLimit)
}

inline readStamp(r) {
	r.stamp = last;
	printf("the leader reads the table at index %d\n", last)
}

#ifdef LIMIT_FIRST
#define readFirst readLimit
#define readSecond readStamp
#else
#define readFirst readStamp
#define readSecond readLimit
#endif

#ifdef TAKE_OLD_REPLY
#define isOld(r) false
#else
#define isOld(r) (r.stamp < latest.stamp)
#endif

inline receive(r) {
	if
	:: isOld(r) -> printf("the disk drops the reply of index %d\n", r.stamp)
	:: else ->
		latest.stamp = r.stamp; latest.limited = r.limited; latest.limit = r.limit;
		latest.shortLimit = r.shortLimit; latest.silent = r.silent;
		printf("the disk takes the reply of index %d\n", r.stamp)
	fi;
	clear(r)
}

#ifdef FEW_POLLS
#define polls (freed[last] > erased)
#else
#define polls true
#endif

#define replySteps(r) \
	:: d_step { r.phase == Unused && !replaying && polls -> readFirst(r); r.phase = HalfRead } \
	:: d_step { r.phase == HalfRead -> readSecond(r); r.phase = Sent } \
	:: d_step { r.phase == Sent -> receive(r) }

/* ---- the standby's life ---- */

inline publish(s) {
	F[s].known = 1;
#ifndef REMEMBER_LATE
	exists = 1;
#endif
	printf("the leader publishes a limit of 0 for standby %d\n", s)
}

inline start(s) {
	S[s].synced = (replaying -> 0 : last);
	printf("standby %d starts from index %d\n", s, S[s].synced)
}

#ifdef START_FIRST
#define buildFirst start
#define buildSecond publish
#else
#define buildFirst publish
#define buildSecond start
#endif

/* A standby may have received the whole log. Entries that are held back are those that it does not sync yet. */
#ifdef ACK_RECEIVED
#define toAck(s) last
#else
#define toAck(s) S[s].synced
#endif

#ifdef BUILD_ENDS_MEMORY
#define endsMemory(s) true
#else
#define endsMemory(s) F[s].whole
#endif

/* The standby may sync more before the next report, so the leader's view lags by any amount. */
inline report(s) {
	F[s].known = 1; F[s].stopped = 0; F[s].acked = toAck(s); F[s].whole = (S[s].phase == Whole);
	exists = exists || F[s].whole;
	if :: endsMemory(s) -> forget(remembered) :: else fi;
	printf("standby %d reports index %d, whole %d\n", s, F[s].acked, F[s].whole)
}

#define standbySteps(s) \
	:: d_step { S[s].phase == Absent && (s == 0 || S[0].phase == Whole) -> buildFirst(s); S[s].phase = Announced } \
	:: d_step { S[s].phase == Announced -> buildSecond(s); S[s].phase = Building } \
	:: d_step { S[s].phase == Building -> S[s].phase = Whole; printf("standby %d is whole\n", s) } \
	:: d_step { S[s].phase >= Building && F[s].known && S[s].synced < last -> \
		S[s].synced++; printf("standby %d syncs index %d\n", s, S[s].synced) } \
	:: d_step { S[s].phase >= Building -> report(s) } \
	:: d_step { F[s].known && !F[s].stopped -> F[s].stopped = 1; printf("standby %d counts as stopped\n", s) }

inline restart() {
	printf("the leader restarts\n");
	eachStandby {
		forget(F[i]);
		if :: S[i].phase != Whole -> S[i].phase = Absent; S[i].synced = 0; S[i].excused = 0 :: else fi
	};
	for (i : 0 .. REPLIES - 1) { if :: R[i].phase == HalfRead -> clear(R[i]) :: else fi };
	forget(remembered);
#ifndef NO_RESTART_LIMIT
	remembered.known = exists;
#endif
#ifdef BUILD_IN_REPLAY
	replaying = 1;
#endif
	i = 0
}

/* ---- the disk ---- */

#define isWithinLimit (!latest.limited || planned <= latest.limit)
#ifdef FULL_IGNORES_LIMIT
#define isExcepted true
#else
#define isExcepted (planned <= latest.shortLimit)
#endif

inline erase() {
	erased = freed[planned];
	planned = 0;
	printf("the disk erases the slots below %d\n", erased)
}

inline eraseWithinLimit() {
	reach(erasedWithin, latest.limited && follows(0));
	reach(erasedOverQuiet, latest.limited && follows(0) && planned > S[0].synced);
	reach(erasedPastIgnored, isIgnored(0) && pointer[S[0].synced] < freed[planned]);
	erase()
}

inline eraseForSpace() {
	printf("the disk needs space, and passes the limit\n");
	erase();
	eachStandby { if :: latest.silent & (1 << i) && S[i].phase >= Building -> S[i].excused = erased :: else fi };
	i = 0;
	reach(lostByException, isNewest(0) && lacksSlot(0))
}

active proctype Box() {
	do
	:: d_step { last < ENTRIES && !replaying -> append(1, 0);
		printf("entry %d points the file to slot %d\n", last, pointer[last]) }
	:: d_step { last < ENTRIES && !replaying && freed[last] < pointer[last] ->
		append(0, 1); printf("entry %d frees slot %d\n", last, freed[last] - 1) }
	:: d_step { last < ENTRIES && !replaying -> append(0, 0); printf("entry %d is quiet\n", last) }
	replySteps(R[0])
#if REPLIES > 1
	replySteps(R[1])
#endif
	standbySteps(0)
#if STANDBYS > 1
	standbySteps(1)
#endif
	:: d_step { restart() }
	:: d_step { replaying -> replaying = 0; printf("the leader has applied its log\n") }
	:: d_step { remembered.known && !remembered.stopped ->
		remembered.stopped = 1; printf("the remembered standby counts as stopped\n") }
	:: d_step { freed[latest.stamp] > MAX(erased, freed[planned]) ->
		planned = latest.stamp; printf("the disk plans a step at index %d\n", planned) }
	:: d_step { planned > 0 && isWithinLimit -> eraseWithinLimit() }
	:: d_step { planned > 0 && !isWithinLimit && isExcepted -> eraseForSpace() }
	od
}

#define losesFile(s) (isNewest(s) && lacksSlot(s) && pointer[S[s].synced] >= S[s].excused)
active proctype Monitor() {
	do
	:: d_step { losesFile(0) || losesFile(STANDBYS - 1) -> printf("VIOLATED: adopt finds every slot\n"); assert(false) }
#ifdef GOAL
	:: d_step { reached -> printf("REACHED\n"); assert(false) }
#endif
	od
}
