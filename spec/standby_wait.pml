/*
 * The wait for the standby: while the status calls it working, its log has each acknowledged change.
 * See README.md for what is modelled, the invariants and the guards.
 *
 * The SSD and the power may fail in any state, so the invariants are checked in each, and no step adopts.
 * Every step is one atomic option of a loop. A switch takes out one guard.
 */

#ifndef ENTRIES
#define ENTRIES 3
#endif
#ifndef NEAR
#define NEAR 1
#endif

#define MAX(a, b) ((a) > (b) -> (a) : (b))

/* ---- the store ---- */
byte last;                      /* of its log, which may not be synced yet */
byte applied;                   /* synced, and applied */
bit isChange[ENTRIES + 1];      /* otherwise the entry is quiet */
bit isWaiting[ENTRIES + 1];     /* its proposer awaits the acknowledgement */

/* ---- the standby ---- */
byte received;
byte synced;

/* ---- the waitlist, which a restart clears ---- */
bit isDue = 1;                  /* the standby is not silent, and the owner wants the wait */
bit isBehind;
bit hasReported;
byte covered;
byte acknowledged;

/* ---- ghosts ---- */
byte promised;                  /* the last change that was acknowledged, in any process */
bit wasReleased;                /* the waitlist has had a reason to let a change pass */
bit waitsFar;                   /* the wait has resumed for a standby that is far behind */

#ifdef GOAL
byte reached;
#define sharedSync 1
#define workingAgain 2
#define quietHeldBack 3
#define reach(goal, now) if :: GOAL == goal && (now) -> reached = 1 :: else fi
#else
#define reach(goal, now) skip
#endif

byte i;         /* a loop counter, 0 between steps */

#define holds (isDue && !isBehind)
#ifdef WORKING_AT_RESUME
#define isWorking (holds && hasReported)
#else
#define isWorking (holds && hasReported && covered >= acknowledged)
#endif
#ifdef NO_WAIT
#define mayPass(n) true
#else
#define mayPass(n) (n <= covered || !holds)
#endif
#ifdef SEND_UNSYNCED
#define sendable last
#else
#define sendable applied
#endif
#ifdef REPORT_RECEIVED
#define reported received
#else
#define reported synced
#endif
#ifdef COVER_CHANGES
#define mayCover(n) true
#else
#define mayCover(n) !isChange[n]
#endif
#ifdef RESUME_FAR
#define isNear true
#else
#define isNear (applied <= i + NEAR)
#endif

inline propose(change) {
	last++;
	isChange[last] = change;
	isWaiting[last] = change;
	printf("entry %d is proposed, change %d\n", last, change)
}

inline pass(n) {
	reach(sharedSync, n > 1 && isWaiting[n - 1] && n <= covered);
	isWaiting[n] = 0;
	isBehind = isBehind || n > covered && !holds;
#ifndef FORGET_PASSED
	acknowledged = MAX(acknowledged, n);
#endif
	promised = MAX(promised, n);
	printf("entry %d is acknowledged\n", n)
}

inline report() {
	i = reported;
	do
	:: i < applied && mayCover(i + 1) -> i++
	:: else -> break
	od;
	if
	:: !hasReported ->
#ifndef FORGET_AT_RESTART
		acknowledged = MAX(acknowledged, applied);
#endif
		isBehind = 1;
		wasReleased = wasReleased || !isNear
	:: else
	fi;
	waitsFar = isBehind && isNear && applied > i + NEAR;
	isBehind = isBehind && !isNear;
	hasReported = 1;
	covered = MAX(covered, i);
	printf("the standby reports index %d\n", i);
	reach(workingAgain, wasReleased && promised > 0 && isWorking);
	reach(quietHeldBack, covered > synced && isWorking);
	i = 0
}

inline restart() {
	printf("the power fails, and the store survives\n");
	last = applied;
	received = synced;
	for (i : 0 .. ENTRIES) { isWaiting[i] = 0 };
	i = 0;
	isBehind = 0; hasReported = 0; covered = 0; acknowledged = 0;
#ifdef OPEN_AT_START
	isDue = 0
#else
	isDue = 1
#endif
}

#define passStep(n) :: d_step { n <= applied && isWaiting[n] && mayPass(n) -> pass(n) }

active proctype Box() {
	do
	:: d_step { last < ENTRIES -> propose(1) }
	:: d_step { last < ENTRIES -> propose(0) }
	:: d_step { applied < last -> applied++; printf("the store syncs and applies entry %d\n", applied) }
	:: d_step { received < sendable -> received = sendable; printf("the standby receives up to entry %d\n", received) }
	:: d_step { synced < received -> synced++; printf("the standby syncs entry %d\n", synced) }
	:: d_step { report() }
	:: d_step { isDue -> isDue = 0; wasReleased = 1; printf("the standby is silent, or commits are fast\n") }
	:: d_step { !isDue -> isDue = 1; printf("the standby is due again\n") }
	:: d_step { restart() }
	passStep(1)
	passStep(2)
#if ENTRIES > 2
	passStep(3)
#endif
#if ENTRIES > 3
	passStep(4)
#endif
	od
}

active proctype Monitor() {
	do
	:: d_step { isWorking && promised > synced -> printf("VIOLATED: a working standby has all\n"); assert(false) }
	:: d_step { !wasReleased && promised > synced -> printf("VIOLATED: only a release loses a change\n"); assert(false) }
	:: d_step { synced > applied -> printf("VIOLATED: the standby is never ahead\n"); assert(false) }
	:: d_step { waitsFar -> printf("VIOLATED: nobody waits for one that is far behind\n"); assert(false) }
#ifdef GOAL
	:: d_step { reached -> printf("REACHED\n"); assert(false) }
#endif
	od
}
