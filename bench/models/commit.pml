/* Two-phase commit of one transaction, with the decision stored in a home shard.

   The coordinator sends Run to each participant, which logs a prepared entry and votes Yes or No. If all vote Yes
   while the transaction is still pending, the home logs the decision and sends Commit. A participant applies its
   changes, moves the entry to its done table and sends Ack. The home forgets the decision after the last Ack. It
   reports any transaction that is neither pending nor committed as finished (sayOver), which makes a participant undo
   a prepared entry or delete a done entry. A message that passes the output gate waits until the sender's state has
   been replicated.

   A home that has lost its data cannot presume abort, so it runs a sweep. The participants first stop accepting
   messages from its earlier epochs, and then report their entries. The transaction commits if any of them has applied
   it, or if all that have kept their data have prepared it.

   The model asserts that the surviving shards agree, that no changes are applied twice, that the client's reply is
   true, and that all tables end up empty.

   Messages are flags that stay set, so each one can be lost, duplicated, delayed or reordered. Only the
   prepare request is consumed. Every shard has one state in its primary's memory (suffix m) and another at
   its commit position (suffix s), and a failover keeps either of them. Former primaries of the home keep running.

   -DBUG=n seeds one fault:
      1  Commit bypasses the output gate         7  the sweep does not fence earlier epochs
      2  the home forgets after the first Ack    8  Run is delivered twice
      3  Ack bypasses the output gate            9  participants keep no done table
      4  Yes bypasses the output gate           10  the client is told "nothing was done" too early
      5  a home that lost data presumes abort   11  the home decides an id that is no longer pending
      6  a home that lost data presumes commit */
#ifndef N
#define N 2       /* participants besides the home */
#endif
#ifndef FAULTS
#define FAULTS 3  /* total number of failovers and data losses */
#endif
#ifndef LOSS
#define LOSS 1    /* if set, a shard can also be lost together with all its replicas */
#endif
#ifndef BUG
#define BUG 0
#endif
#define E 3       /* epochs of the home */
#define ALL ((1 << N) - 1)
#define has(set, i) ((set) >> (i) & 1)
mtype = { NONE, PREPARED, DONE, ABSTAIN, UNSWEPT, COMMIT, OK, NOTHING };

byte faults, epoch, lostBefore;          /* the catalog */
mtype hm[E], hs[E];                      /* the home's entry at the primary of each epoch */
bit pending = 1; byte acks[E], fence[E]; /* held only in that primary's memory */
mtype report[E * N];
byte abandoned;                              /* epochs whose primary was abandoned, so that no replica fences it */
mtype pm[N], ps[N]; byte am[N], as[N];   /* a participant's entry, and how many times its changes were applied */
byte view[N], lost, moved;
byte prepare = ALL, again = ALL, yes, no, undone, undoing, ack, sayCommit, sayOver;  /* messages */
mtype client;
byte i, applied, aborted;

#define hreplicated(e) (hm[e] == hs[e])
#define preplicated(p) (pm[p] == ps[p])
#define heard(set, p) ((set) >> (BUG == 7 -> 0 : view[p]) != 0)
#define reported(e) (report[e*N] && report[e*N+1] && report[e*N+N-1])
#define some(e, x) (report[e*N] == x || report[e*N+1] == x || report[e*N+N-1] == x)

inline check() {
  applied = 0;
  for (i : 0 .. N-1) { assert(as[i] <= 1); if :: as[i] && !has(lost, i) -> applied = 1 :: else fi }
  assert(!(applied && (aborted & ~lost)));         /* surviving shards agree */
  assert(!(client == OK && (aborted & ~lost)));    /* acknowledged means committed */
  assert(!(client == NOTHING && applied));
  i = 0; applied = 0
}

#define HOME(e) \
  :: d_step { e <= epoch && !hreplicated(e) && (e == epoch || has(abandoned, e)) -> hs[e] = hm[e] } \
  :: d_step { e <= epoch && hm[e] == COMMIT && (hreplicated(e) || BUG == 1) && !has(sayCommit, e) -> \
       sayCommit = sayCommit | 1 << e } \
  :: d_step { e <= epoch && hm[e] == NONE && hreplicated(e) && !(e == 0 && pending) && !has(sayOver, e) -> \
       sayOver = sayOver | 1 << e } \
  :: d_step { e <= epoch && hm[e] == COMMIT && hreplicated(e) && (ack & ~acks[e]) -> acks[e] = ack } \
  :: d_step { e <= epoch && hm[e] == COMMIT && hreplicated(e) && (acks[e] == ALL || BUG == 2 && acks[e]) -> \
       hm[e] = NONE; acks[e] = 0 } \
  :: d_step { e <= epoch && hm[e] == UNSWEPT && reported(e) -> \
       hm[e] = (some(e, DONE) || some(e, PREPARED) && !some(e, NONE) -> COMMIT : NONE); \
       for (i : 0 .. N-1) { report[e*N+i] = 0 }; i = 0 }

#define SWEEP(e, p) \
  :: d_step { e <= epoch && hm[e] == UNSWEPT && !report[e*N+p] && preplicated(p) && view[p] >= fence[e] -> \
       report[e*N+p] = (has(lost, p) -> ABSTAIN : pm[p]) }

#define PART(p) \
  :: d_step { has(prepare, p) && pm[p] == NONE && preplicated(p) && !has(moved, p) && (view[p] == 0 || BUG == 7) -> \
       pm[p] = PREPARED; \
       if :: BUG == 8 && has(again, p) -> again = again & ~(1 << p) :: else -> prepare = prepare & ~(1 << p) fi } \
  :: d_step { has(prepare, p) && has(again, p) -> \
       prepare = prepare & ~(1 << p); no = no | 1 << p; aborted = aborted | 1 << p; check() } \
  :: d_step { pm[p] == PREPARED && (preplicated(p) || BUG == 4) && !has(yes, p) && !has(moved, p) -> \
       yes = yes | 1 << p } \
  :: d_step { !preplicated(p) -> \
       if :: ps[p] == PREPARED && am[p] == 0 -> aborted = aborted | 1 << p; \
       undone = undone | undoing & 1 << p :: else fi; \
       ps[p] = pm[p]; as[p] = am[p]; check() } \
  :: d_step { pm[p] == PREPARED && preplicated(p) && heard(sayCommit, p) -> \
       pm[p] = (BUG == 9 -> NONE : DONE); am[p]++ } \
  :: d_step { pm[p] == PREPARED && preplicated(p) && heard(sayOver, p) -> pm[p] = NONE; undoing = undoing | 1 << p } \
  :: d_step { pm[p] == DONE && preplicated(p) && heard(sayOver, p) -> pm[p] = NONE } \
  :: d_step { pm[p] != PREPARED && (preplicated(p) || BUG == 3) && heard(sayCommit, p) && !has(ack, p) -> \
       ack = ack | 1 << p } \
  :: d_step { view[p] < lostBefore -> view[p] = lostBefore } \
  :: d_step { faults < FAULTS -> faults++; moved = moved | 1 << p; view[p] = lostBefore; \
       undoing = undoing & ~(1 << p); \
       pm[p] = ps[p]; am[p] = as[p]; \
       if :: pm[p] == NONE && as[p] == 0 -> aborted = aborted | 1 << p :: else fi; check() } \
  :: d_step { faults < FAULTS && !preplicated(p) -> \
       faults++; moved = moved | 1 << p; view[p] = lostBefore; undoing = undoing & ~(1 << p); \
       ps[p] = pm[p]; as[p] = am[p]; \
       if :: pm[p] == NONE && as[p] == 0 -> aborted = aborted | 1 << p :: else fi; check() } \
  :: d_step { LOSS && faults < FAULTS && !has(lost, p) -> \
       faults++; lost = lost | 1 << p; moved = moved | 1 << p; view[p] = lostBefore; \
       pm[p] = NONE; ps[p] = NONE; am[p] = 0; as[p] = 0 } \
  SWEEP(1, p) SWEEP(2, p)

inline next(state) { faults++; hm[epoch+1] = state; hs[epoch+1] = state; epoch++; fence[epoch] = lostBefore }

active proctype world() {
  d_step { for (i : 0 .. N-1) { pm[i] = NONE; ps[i] = NONE }; hm[0] = NONE; hs[0] = NONE; i = 0 }
  do
  /* decide */
  :: d_step { (pending || BUG == 11 && !client && hm[0] == NONE && !ack) && yes == ALL -> pending = 0; hm[0] = COMMIT }
  :: d_step { pending -> pending = 0 }                                            /* abort, for any reason */
  :: d_step { !client && hs[0] == COMMIT -> client = OK; check() }
  :: d_step { !client && !pending && hm[0] == NONE && hs[0] == NONE && !has(sayCommit, 0) && !ack &&
              (!LOSS || BUG == 10 || (no | undone) == ALL) -> client = NOTHING; check() }
  HOME(0) HOME(1) HOME(2)
  PART(0) PART(1)
#if N > 2
  PART(2)
#endif
  /* a failover that discards the uncommitted tail */
  :: d_step { faults < FAULTS && epoch < E-1 -> next(hs[epoch]) }
  :: d_step { faults < FAULTS && epoch < E-1 && !hreplicated(epoch) -> next(hm[epoch]) } /* a failover that keeps it */
  :: d_step { LOSS && faults < FAULTS && epoch < E-1 -> abandoned = abandoned | 1 << epoch; lostBefore = epoch + 1;
              next((BUG == 5 -> NONE : (BUG == 6 -> COMMIT : UNSWEPT))) }
  :: timeout -> break
  od;
  skip;
  /* In a final state all tables are empty, and either every surviving shard applied the changes or none did. */
  d_step {
    assert(hm[epoch] == NONE);
    for (i : 0 .. N-1) { assert(pm[i] == NONE); if :: as[i] && !has(lost, i) -> applied = 1 :: else fi }
    for (i : 0 .. N-1) { assert(has(lost, i) || as[i] == (applied || client == OK)) }
  }
}
