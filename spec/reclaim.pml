/*
 * The reclaiming of file locks: lockserver (table_files.go, table_delegation.go, table_kept.go, clerk_reclaim.go).
 * See README.md for what is modelled, the invariant and the guards.
 *
 * One file of BYTES bytes, and MOUNTS mounts with one lock owner each. Sessions and leaders follow each other without
 * a bound. lease.pml shows that a session ends only after its mount has stopped answering, so this model takes that
 * as given, and has no clock. Every step is one atomic option of a loop. A switch takes out one guard.
 */

#ifndef MOUNTS
#define MOUNTS 2
#endif
#ifndef BYTES
#define BYTES 1
#endif

#define None 0
#define Read 1
#define Write 2
#define conflict(a, b) ((a) != None && (b) != None && ((a) == Write || (b) == Write))
#define MAX(a, b) ((a) > (b) -> (a) : (b))

/* ---- a mount ---- */
#define Running 0       /* its owner goes on, unless the mount is away */
#define Ended 1         /* its session has ended, and has no successor yet */
#define Reclaiming 2
typedef mount {
	byte phase;
	bit away;               /* its lease is over, so it answers nothing */
	bit delegated;
	byte owned[BYTES];      /* what the owner believes to hold */
	byte held[BYTES];       /* what the clerk holds in this session */
	byte wanted[BYTES];     /* the predecessor's locks that are still to be reclaimed */
	byte unreported[BYTES]; /* the strongest lock that the clerk has granted itself since its last report */
	bit broken              /* ghost: a lock in conflict with owned was granted, or tested and found free */
}
mount M[MOUNTS];

/* ---- the leader's table, by mount ---- */
typedef session {
	bit awaited;
	bit delegated;
	byte held[BYTES]
}
typedef predecessor {
	bit known;
	bit isAny;              /* stands for all locks of a delegated file */
	byte lock[BYTES]
}
session S[MOUNTS];
predecessor kept[MOUNTS];
#if defined(KEEP_LATE) || defined(OLD_KEPT)
predecessor aside[MOUNTS];      /* kept locks that no grant or test sees */
#endif

#ifdef GOAL
byte reached;
#define reclaimed 1
#define besideReader 2
#define unreportedLock 3
#define refusedFree 4
#define reach(goal, now) if :: GOAL == goal && (now) -> reached = 1 :: else fi
#else
#define reach(goal, now) skip
#endif

byte i, j;      /* loop counters, 0 between steps */
#define eachMount for (i : 0 .. MOUNTS - 1)
#define eachByte for (j : 0 .. BYTES - 1)
#define next(c, n) (((c) + (n)) % MOUNTS)
#define anyOther(test, c, b, mode) (test(next(c, 1), b, mode) || test(next(c, MOUNTS - 1), b, mode))

#define blocks(o, b, mode) conflict(S[o].held[b], mode)
#define hasLocks(o, b, mode) (S[o].held[0] != None || S[o].held[BYTES - 1] != None)
#define delays(o, b, mode) (S[o].awaited || S[o].delegated)
#define attached(c) (M[c].phase != Ended && !M[c].away && !S[c].awaited)
/* No session is awaited, and no other has the delegation. */
#define served(c) (attached(c) && !anyOther(delays, c, 0, None))
#define isFree(c, b, mode) (!anyOther(blocks, c, b, mode))
#define goesOn(c) (M[c].phase == Running && !M[c].away)

/* ghost: mount c was told that it has, or could have, this lock */
inline witness(c, b, mode) {
	eachMount { M[i].broken = M[i].broken || (i != c && conflict(M[i].owned[b], mode)) };
	i = 0
}

/* ---- kept locks (table_kept.go) ---- */

inline forget(p) {
	p.known = 0; p.isAny = 0;
	eachByte { p.lock[j] = None };
	j = 0
}
inline keep(c, p) {
	p.known = !S[c].awaited; p.isAny = S[c].delegated;
	eachByte { p.lock[j] = S[c].held[j] };
	j = 0
}
inline move(from, to) {
	to.known = from.known; to.isAny = from.isAny;
	eachByte { to.lock[j] = from.lock[j] };
	forget(from)
}
/* A grant or a test drops the others' kept locks that it conflicts with, and each isAny. */
inline contest(c, b, mode) {
	eachMount {
		if
		:: i != c && mode != None ->
#ifndef NO_ANY_DROP
			kept[i].isAny = 0;
#endif
			kept[i].lock[b] = (conflict(kept[i].lock[b], mode) -> None : kept[i].lock[b])
		:: else
		fi
	};
	i = 0
}

/* ---- requests ---- */

/* Unless answered, the link goes before the reply arrives. */
inline setLock(c, b, mode, answered) {
	d_step { goesOn(c) && served(c) && !M[c].delegated && mode != M[c].held[b] && isFree(c, b, mode) &&
		(answered || mode > M[c].held[b]) ->
		printf("owner %d sets byte %d to mode %d\n", c, b, mode);
		S[c].held[b] = mode;
#ifndef NO_GRANT_DROP
		contest(c, b, mode);
#endif
		witness(c, b, mode);
		if
		:: answered -> M[c].held[b] = mode; M[c].owned[b] = mode
		:: else -> printf("mount %d goes away before the reply\n", c); M[c].away = 1
		fi }
}
inline getLock(c, b, mode) {
	d_step { goesOn(c) && served(c) && !M[c].delegated && isFree(c, b, mode) ->
		printf("owner %d tests byte %d for mode %d, and finds it free\n", c, b, mode);
#ifndef NO_TEST_DROP
		contest(c, b, mode);
#endif
		witness(c, b, mode) }
}

/* ---- delegations ---- */

#ifdef DELEGATE_KEPT
#define hasKept(o, b, mode) false
#else
#define hasKept(o, b, mode) (kept[o].isAny || kept[o].lock[0] != None || kept[o].lock[BYTES - 1] != None)
#endif
/* The clerk will grant and test where the leader cannot see it, so nothing of the file may be kept. */
inline delegate(c) {
	d_step { goesOn(c) && served(c) && !S[c].delegated && !anyOther(hasLocks, c, 0, None) && !anyOther(hasKept, c, 0, None) ->
		printf("mount %d gets the delegation\n", c);
		S[c].delegated = 1; M[c].delegated = 1 }
}
inline setLockLocally(c, b, mode) {
	d_step { goesOn(c) && M[c].delegated && mode != M[c].held[b] ->
		printf("owner %d sets byte %d to mode %d under the delegation\n", c, b, mode);
		M[c].held[b] = mode; M[c].owned[b] = mode; M[c].unreported[b] = MAX(M[c].unreported[b], mode);
		witness(c, b, mode) }
}
/* It is never reported. */
inline getLockLocally(c, b, mode) {
	d_step { goesOn(c) && M[c].delegated ->
		printf("owner %d tests byte %d for mode %d under the delegation, and finds it free\n", c, b, mode);
		witness(c, b, mode) }
}
inline report(c, returned) {
	d_step { attached(c) && M[c].delegated ->
		printf("mount %d reports its locks\n", c);
		eachByte {
			contest(c, j, M[c].unreported[j]);
			S[c].held[j] = M[c].held[j]; M[c].unreported[j] = None
		};
		j = 0;
		if
		:: returned -> printf("mount %d returns the delegation\n", c); S[c].delegated = 0; M[c].delegated = 0
		:: else
		fi }
}

/* ---- sessions ---- */

inline endDelegation(c) {
	S[c].delegated = 0; M[c].delegated = 0;
	eachByte { M[c].unreported[j] = None };
	j = 0
}
/* The owner gets EIO, and its descriptor is of no more use. Another program takes its place. */
inline fail(c) {
	printf("owner %d fails\n", c);
	eachByte { M[c].owned[j] = None; M[c].held[j] = None; M[c].wanted[j] = None; S[c].held[j] = None };
	j = 0;
	M[c].broken = 0
}
inline leave(c) {
	d_step { M[c].phase != Ended && !M[c].away -> printf("mount %d goes away\n", c); M[c].away = 1 }
}
inline claim(c) {
	d_step { M[c].phase != Ended && (M[c].away || S[c].awaited) ->
		printf("mount %d attaches, and claims its locks\n", c);
		eachByte {
#ifdef CLAIM_WANTED
			M[c].held[j] = MAX(M[c].held[j], M[c].wanted[j]); M[c].wanted[j] = None;
#endif
			S[c].held[j] = M[c].held[j]
		};
		endDelegation(c);
		M[c].away = 0; S[c].awaited = 0 }
}
#define isDone(c) (M[c].wanted[0] == None && M[c].wanted[BYTES - 1] == None)
/* A session that has not finished reclaiming passes on its predecessor, with all of that one's locks. */
#ifdef RECLAIM_AGAIN
#define passesOn(c) false
#else
#define passesOn(c) (M[c].phase == Reclaiming)
#endif
/* A fence, or the End of a lapsed session. Its cause does not matter, so it may come at any time. */
inline endSession(c) {
	d_step { M[c].phase != Ended && M[c].away ->
		printf("the session of mount %d ends\n", c);
		if
		:: passesOn(c) -> eachByte { M[c].wanted[j] = MAX(M[c].wanted[j], M[c].held[j]) }
		:: else ->
#ifdef KEEP_LATE
			keep(c, aside[c]);
#else
			keep(c, kept[c]);
#endif
			eachByte { M[c].wanted[j] = M[c].held[j] }
		fi;
		eachByte { M[c].held[j] = None; S[c].held[j] = None };
		endDelegation(c);
		M[c].phase = Ended; M[c].away = 0; S[c].awaited = 0 }
}
inline succeed(c) {
	d_step { M[c].phase == Ended -> printf("mount %d opens a successor\n", c); M[c].phase = Reclaiming }
}

/* ---- reclaiming ---- */

#if defined(RECLAIM_FREE)
#define isKept(c, b) true
#elif defined(RECLAIM_UNKNOWN)
#define isKept(c, b) (kept[c].isAny || kept[c].lock[b] >= M[c].wanted[b] || (elections && !kept[c].known))
bit elections;
#elif defined(NO_TYPE_CHECK)
#define isKept(c, b) (kept[c].isAny || kept[c].lock[b] != None)
#else
#define isKept(c, b) (kept[c].isAny || kept[c].lock[b] >= M[c].wanted[b])
#endif
#define mayReclaim(c, b) (M[c].phase == Reclaiming && served(c) && M[c].wanted[b] != None)
#define reclaims(c, b) (isKept(c, b) && isFree(c, b, M[c].wanted[b]))

/* The lock stays kept until the successor has finished, so the request may be repeated. It contests nothing. */
inline reclaim(c, b, answered) {
	d_step { mayReclaim(c, b) && reclaims(c, b) ->
		printf("mount %d reclaims byte %d in mode %d\n", c, b, M[c].wanted[b]);
		reach(besideReader, S[next(c, 1)].held[b] == Read);
		reach(unreportedLock, kept[c].lock[b] == None);
		S[c].held[b] = M[c].wanted[b];
		witness(c, b, M[c].wanted[b]);
		if
		:: answered -> M[c].held[b] = M[c].wanted[b]; M[c].wanted[b] = None
		:: else -> printf("mount %d goes away before the reply\n", c); M[c].away = 1
		fi }
}
inline refuse(c, b) {
	d_step { mayReclaim(c, b) && !reclaims(c, b) ->
		printf("mount %d does not get byte %d back\n", c, b);
		reach(refusedFree, M[c].broken && isFree(c, b, Write));
#ifdef SOME_RECLAIMED
		if
		:: M[c].held[1 - b] != None -> M[c].wanted[b] = None
		:: else -> fail(c)
		fi
#else
		fail(c)
#endif
	}
}
inline finish(c) {
	d_step { M[c].phase == Reclaiming && attached(c) && isDone(c) ->
		printf("mount %d has finished reclaiming\n", c);
		reach(reclaimed, M[c].held[0] == Write && M[c].held[BYTES - 1] == Write);
		forget(kept[c]);
		M[c].phase = Running }
}

inline requests(c, b) {
	if
	:: setLock(c, b, None, true)
	:: setLock(c, b, Read, true)
	:: setLock(c, b, Write, true)
	:: setLock(c, b, Read, false)
	:: setLock(c, b, Write, false)
	:: getLock(c, b, Read)
	:: getLock(c, b, Write)
	:: setLockLocally(c, b, None)
	:: setLockLocally(c, b, Read)
	:: setLockLocally(c, b, Write)
	:: getLockLocally(c, b, Read)
	:: getLockLocally(c, b, Write)
	:: reclaim(c, b, true)
	:: reclaim(c, b, false)
	:: refuse(c, b)
	fi
}

active [MOUNTS] proctype Mount() {
	do
	:: requests(_pid, 0)
#if BYTES > 1
	:: requests(_pid, 1)
#endif
	:: delegate(_pid)
	:: report(_pid, false)
	:: report(_pid, true)
	:: leave(_pid)
	:: claim(_pid)
	:: endSession(_pid)
	:: succeed(_pid)
	:: finish(_pid)
	/* An eviction or a restore keeps nothing. */
	:: d_step { kept[_pid].known -> printf("the leader forgets the predecessor of mount %d\n", _pid); forget(kept[_pid]) }
#ifdef KEEP_LATE
	:: d_step { aside[_pid].known -> printf("the leader keeps the locks of mount %d\n", _pid); move(aside[_pid], kept[_pid]) }
#endif
	od
}

#ifdef OLD_KEPT
bit second;     /* the second of two nodes leads; the first has its kept locks aside */
#endif
/* A new leader has an empty table, and awaits every live session. A clerk uses its delegation until it claims. */
active proctype Elections() {
	do
	:: d_step {
		printf("the leader changes\n");
		eachMount {
#ifdef OLD_KEPT
			if
			:: second -> move(aside[i], kept[i])
			:: else -> move(kept[i], aside[i])
			fi;
#else
			forget(kept[i]);
#endif
			S[i].awaited = (M[i].phase != Ended); S[i].delegated = 0;
			eachByte { S[i].held[j] = None }
		};
#ifdef OLD_KEPT
		second = !second;
#endif
#ifdef RECLAIM_UNKNOWN
		elections = 1;
#endif
		i = 0; j = 0 }
	od
}

#define deceived(c) (goesOn(c) && M[c].broken)
active proctype Monitor() {
	do
	:: d_step { deceived(0) || deceived(1) || deceived(MOUNTS - 1) -> printf("VIOLATED: held throughout\n"); assert(false) }
#ifdef GOAL
	:: d_step { reached -> printf("REACHED\n"); assert(false) }
#endif
	od
}
