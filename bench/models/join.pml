/* Joins after all nodes have failed: the hold, the rollback, and who serves each shard.

   Three members each have one shard, whose replica is the next member. Each store is intact, has lost its tail or is
   empty. Members ask to join in any order, and any of them may never return. Witnesses keep the quorum. The catalog
   may have a valid recovery point. Member 2 may have been down at that point, and then has no replica and is none.
   The leader knows the stores that are waiting. A long timer fires only when nothing else can happen. There are no
   positions, and no further failures.

   The model asserts that
     - every member that returns is admitted, and waits for a timer or an operator only if another never returns,
     - a shard reopens from a store only if its other store is no better, unless that never returns,
     - the cluster rolls back if all nodes of the point have lost power, unless none of them returns,
     - it rolls back only if a store of the point has lost its tail, and
     - a restart in which all stores return intact causes no failover.

   -DBUG=n seeds one fault:
      1  a primary also waits for a replica that is no better   5  a node outside the point ends the hold
      2  a primary that has lost data resumes at once           6  any lost tail causes a rollback
      3  an intact primary yields to a restored replica         7  an empty primary waits only for an intact replica
      4  a lost tail counts although it has been rolled back    8  the hold ends although a rollback is due            */
#ifndef BUG
#define BUG 0
#endif
#define B(s) (1 << (s))
#define R(s) (((s) + 1) % 3)

byte tailless, wiped, gone, asked, up, moved, inPoint;  /* sets of members, or of their shards */
bit point, absent, markedDown, rolledBack, released, timedOut;

#define madeUp(s) (rolledBack && BUG != 4 && (inPoint & B(s)))
#define rank(s) (wiped & B(s) -> 0 : ((tailless & B(s)) && !madeUp(s) -> 1 : 2))
#define trueRank(s) (wiped & B(s) -> 0 : ((tailless & B(s)) && !(rolledBack && (inPoint & B(s))) -> 1 : 2))
#define hasReplica(s) (!absent || s == 0)
#define good(s) ((asked & B(s)) && rank(s) == 2)
#define covered(s) (good(s) || hasReplica(s) && good(R(s)))
#define allCovered (covered(0) && covered(1) && covered(2))
#define holding (point && !released)
#define due ((asked & tailless & (BUG == 6 -> 7 : inPoint)) && !allCovered)
#define known (asked == 7 || markedDown)

#define asks(s) (!holding && (asked & ~up & B(s)))
#define replicaUp(s) (hasReplica(s) && (up & B(R(s))))
#define noBetter(s) (BUG != 1 && (asked & B(R(s))) && (rank(R(s)) <= rank(s) || BUG == 7 && rank(R(s)) == 1))
/* An empty primary waits without a time limit. If the replica never returns, an operator ends the wait. */
#define givesUp(s) (timedOut && (rank(s) == 1 || (gone & B(R(s)))))
#define waits(s) (rank(s) < 2 && hasReplica(s) && !replicaUp(s) && !noBetter(s) && !givesUp(s) && BUG != 2)
/* A replica that has lost its tail is stale, and only an empty primary yields to it. */
#define yields(s) (replicaUp(s) && (rank(R(s)) > rank(s) || BUG == 3))

#define MEMBER(s) \
  :: d_step { !((asked | gone) & B(s)) -> asked = asked | B(s) } \
  :: d_step { asks(s) && (moved & B(s)) -> up = up | B(s) } \
  :: d_step { asks(s) && !(moved & B(s)) && yields(s) -> moved = moved | B(s) } \
  :: d_step { asks(s) && !(moved & B(s)) && !yields(s) && !waits(s) -> \
       assert(!hasReplica(s) || trueRank(R(s)) <= trueRank(s) || (gone & B(R(s)))); up = up | B(s) }

active proctype world() {
  select(tailless : 0 .. 7); select(gone : 0 .. 7);
  if :: absent = 0; inPoint = 7 :: absent = 1; inPoint = 3 fi;
  /* A node without a journal rules out points. */
  if :: point = 1 :: select(wiped : 0 .. 7); tailless = tailless & ~wiped fi;
  do
  MEMBER(0) MEMBER(1) MEMBER(2)
  :: d_step { !markedDown -> markedDown = 1 }
  :: d_step { holding && due && markedDown -> assert(tailless & inPoint); rolledBack = 1; released = 1 }
  :: d_step { holding && (!due || BUG == 8) && known && (asked & (BUG == 5 -> 7 : inPoint)) -> released = 1 }
  :: timeout ->
     if
     :: (up | gone) == 7 -> break
     :: (up | gone) != 7 && holding -> assert((gone & inPoint) == inPoint); released = 1  /* The hold expires. */
     :: (up | gone) != 7 && !holding ->
        assert(gone && !timedOut && !(rolledBack && (tailless & ~inPoint) == 0)); timedOut = 1
     fi
  od;
  assert(rolledBack || !point || (tailless & inPoint) != inPoint || (gone & inPoint) == inPoint);
  assert(tailless || wiped || !moved)
}
