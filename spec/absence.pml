/*
 * lease.pml with a client 0 that may be absent. The steps are there, under ABSENCE. This file has the states that the
 * model must reach: GOAL names one of them.
 */

#define ABSENCE

#define savedWrite      (leftDirty && (acked & own(0)) != 0)
#define resumed         (savedWrite && C[0].gen == 0 && mayWrite(0))
#define overtaken       (alive(0) && C[0].mode == Shared && mayWrite(1))
#define succeeded       (savedWrite && closed && C[0].gen == 1 && leased(0))
#define displaced       (leftDirty && C[0].dirty && mayWrite(1))
#define claimedAnew     (resumed && C[0].epoch == 2)
#define fencedAtOnce    (hurried && ticks == 1 && !W[0].live && R[leader].s[1].hold == Exclusive && !R[leader].s[0].known)

#include "lease.pml"
