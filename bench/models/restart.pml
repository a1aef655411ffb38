/* A restart as one more report in a seal: one log with two shards, whose replicas differ.

   Store 2 is the primary's own. Stores 0 and 1 replicate shards 0 and 1, or both shards with -DBOTH=1. Every record
   changes both shards. The own store and the replicas receive a record in any order, and it is committed once all
   that the primary waits for have it. A store can crash, lose any part of its tail with its power, and join again.
   With -DALWAYS=1, it syncs before it acknowledges or reports, and stays in sync after a power failure.

   Sets name stores. A join raises the version, and makes the store stale if it has lost power. A primary waits for a
   replica until the catalog has removed it. A replica can be cut anywhere above the commit position, but the own store
   cannot be cut at all. Failover needs a report for every shard. The cut is the own store's position if that has
   reported and some shard has no report from a replica that kept running. Otherwise it is the lowest position that a
   replica reports. A store that cannot end at the cut becomes stale.

   The model asserts that no acknowledged record is lost, that both shards end at the same position, and that a replica
   that kept running and reported stays in sync as long as every shard has such a replica.

   The code implements the rules for replicas. A primary's own store takes no part in a seal there: it either resumes
   its shards, or yields them to a replica.

   -DBUG=n seeds one fault:
      1  the primary stops waiting for a replica that has crashed   5  the own store always sets the cut (needs BOTH)
      2  a store that has lost power stays in sync                  6  shard 0 is recovered without a report for shard 1
      3  a join leaves the version unchanged                        7  the cut is the highest report of a replica
      4  the own store is kept although it is beyond the cut        8  a store reports before it has synced (ALWAYS) */
#ifndef BUG
#define BUG 0
#endif
#ifndef BOTH
#define BOTH (BUG == 5)
#endif
#ifndef ALWAYS
#define ALWAYS (BUG == 8)
#endif
#ifndef F
#define F 3       /* failures */
#endif
#ifndef W
#define W 2       /* records */
#endif
#define NONE 255
#define OWN 2
#define B(s) (1 << (s))
#define min(a, b) ((a) < (b) -> (a) : (b))
#define max(a, b) ((a) > (b) -> (a) : (b))

byte inSync = 7, report[3] = NONE;            /* the catalog, and the leader's reports for the current version */
byte commit, acked[3], waits = 7; bit alive = 1;                                               /* the primary */
byte stored[3], synced[3], up = 7, rebooted, restarted, sealed, faults;                        /* the stores */
byte cut, kept, reporters;

#define holds(k) (BOTH -> 7 : B(k) | B(OWN))
#define covers(set) ((set) & holds(0) && (set) & holds(1))
#define ack(s) (waits & B(s) -> acked[s] : NONE)
#define least min(min(ack(0), ack(1)), ack(2))
#define position(s) (reporters & B(s) -> report[s] : NONE)
#define highest max((reporters & 1 -> report[0] : 0), (reporters & 2 -> report[1] : 0))
#define reported(s) (report[s] != NONE -> B(s) : 0)
#define keeps(s) (reporters & B(s) && (s == OWN && BUG != 4 -> report[s] == cut : report[s] >= cut) -> B(s) : 0)
#define endOf(s) (s == OWN -> stored[s] : cut)
#define sound(s) (!(kept & ~rebooted & B(s)) || endOf(s) == cut && cut <= stored[s])

inline newVersion() { report[0] = NONE; report[1] = NONE; report[2] = NONE; sealed = 0 }
inline advance() { if :: alive && commit < least -> commit = least :: else fi }
inline sync(s) { if :: ALWAYS -> synced[s] = stored[s] :: else fi }
inline acknowledge(s) { if :: !(sealed & B(s)) && (waits & B(s)) -> sync(s); acked[s] = stored[s]; advance() :: else fi }
inline leave(s) { inSync = inSync & ~B(s); waits = waits & ~B(s); acked[s] = 0; advance() }
inline stop(s) {
  faults++; up = up & ~B(s); sealed = sealed & ~B(s); alive = alive && s != OWN;
  if :: BUG == 1 && s != OWN -> waits = waits & ~B(s); advance() :: else fi
}

#define STORE(s) \
  :: d_step { alive && (up & inSync & B(s)) && stored[s] < W -> stored[s]++; if :: !ALWAYS -> acknowledge(s) :: else fi } \
  :: d_step { alive && (up & waits & ~sealed & B(s)) && acked[s] < stored[s] -> acknowledge(s) } \
  :: d_step { faults < F && (up & B(s)) -> stop(s) } \
  :: d_step { (inSync & ~up & B(s)) && stored[s] > synced[s] ->                                        /* a lost tail */ \
       stored[s]--; rebooted = rebooted | (ALWAYS -> 0 : B(s)) } \
  :: d_step { !(up & B(s)) ->                                                                 /* Join */ \
       if :: (rebooted & B(s)) && BUG != 2 -> leave(s) :: else fi; \
       if :: BUG != 3 -> newVersion() :: else fi; \
       up = up | B(s); rebooted = rebooted & ~B(s); restarted = restarted | B(s) } \
  :: d_step { s != OWN && alive && (inSync & B(s)) -> leave(s); newVersion() }                 /* Drop */ \
  :: d_step { (up & inSync & B(s)) && report[s] == NONE && (s != OWN || !alive) ->            /* Seal */ \
       if :: BUG != 8 -> sync(s) :: else fi; sealed = sealed | B(s); report[s] = stored[s] }

active proctype world() {
  do
  STORE(0) STORE(1) STORE(2)
  :: d_step { covers((reported(0) | reported(1) | reported(2)) & inSync) || BUG == 6 && (reported(0) & inSync) ->
       reporters = (reported(0) | reported(1) | reported(2)) & inSync;
       if
       :: (reporters & B(OWN)) && (BUG == 5 || !covers(reporters & ~restarted & 3)) -> cut = report[OWN]
       :: else -> cut = (BUG == 7 -> highest : min(position(0), position(1)))
       fi;
       kept = keeps(0) | keeps(1) | keeps(2);
       assert(commit <= cut && sound(0) && sound(1) && sound(2));
       /* With fault 6, shard 1 waits for its stores. If both are complete, one must be able to reach the cut. */
       assert(covers(kept) || BUG == 6 && ((inSync & ~rebooted & 6) != 6 || max(stored[1], stored[OWN]) >= cut));
       assert(!covers(reporters & ~restarted & 3) || (reporters & ~restarted & 3 & ~kept) == 0);
       cut = 0; kept = 0; reporters = 0 }
  :: timeout -> break
  od
}
