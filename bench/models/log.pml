/* One log that carries two shards with different replicas.

   A store is a node's replica of some of the log's shards. The primary attaches a store to the log before it opens a
   shard, and sends each store every frame of the log, even if the frame has no parts for that store. To fail over, the
   catalog leader seals the stores at the log's version, which increases with each catalog entry for the log. A sealed
   store waits for its lease to expire, and reports its position or that it is not attached. The catalog entry Recover
   needs a report of the current version for every shard, and cuts the log at the lowest position.

   The model asserts that no acknowledged record is lost, that every surviving record is whole, and that a replaced
   primary serves no reads.

   Store 0 replicates shard 0 from the start. Shard 1 arrives later by a switchover or failover, and store 1 is
   already in its in-sync replica set. Each record changes one shard or both, and a store receives only its own parts.
   The primary keeps running after it has been replaced.

   -DBUG=n seeds one fault:
      1  a shard opens before its replica is attached    5  a store forgets its seal, and the version stays the same
      2  a store that is not attached reports position 0 6  the cut is the highest reported position
      3  empty frames are neither sent nor awaited       7  Recover accepts reports for an older version
      4  Recover proceeds without a report for shard 1 */
#ifndef W
#define W 2       /* records */
#endif
#ifndef BUG
#define BUG 0
#endif
#define NONE 255
#define min(a, b) ((a) < (b) -> (a) : (b))
#define max(a, b) ((a) > (b) -> (a) : (b))

byte version = 1, cut, report[2], reportVersion[2]; bit arrived, recovered;     /* the catalog and its leader */
byte last, parts[W+1], commit, start, acked[2]; bit gate[2], open[2], lease[2]; /* the primary */
byte have[2], sealed[2]; bit attached[2];                                       /* the stores */
byte i;

#define least min(acked[0], (gate[1] -> acked[1] : NONE))
#define reported(n) (reportVersion[n] == version || BUG == 7 && reportVersion[n])
#define second (arrived && reported(1) -> report[1] : NONE)

#define APPEND(set) \
  :: d_step { last < W && (!(set & 2) || open[1]) -> last++; parts[last] = set }

#define STORE(n) \
  :: d_step { attached[n] && !sealed[n] && have[n] < last -> have[n]++ } \
  :: d_step { attached[n] && !sealed[n] && acked[n] < have[n] -> acked[n] = have[n] } \
  :: d_step { BUG == 3 && gate[n] && acked[n] < last && !(parts[acked[n]+1] >> n & 1) -> acked[n]++ } \
  :: d_step { attached[n] && !sealed[n] && !lease[n] -> lease[n] = 1 } \
  :: d_step { lease[n] -> lease[n] = 0 } \
  :: d_step { !recovered && (n == 0 || arrived) && sealed[n] != version -> sealed[n] = version } \
  :: d_step { !recovered && sealed[n] && (sealed[n] < version || BUG == 5) -> sealed[n] = 0 } \
  :: d_step { sealed[n] && !lease[n] && reportVersion[n] != sealed[n] -> \
       reportVersion[n] = sealed[n]; report[n] = (attached[n] || BUG == 2 -> have[n] : NONE) }

active proctype world() {
  d_step { gate[0] = 1; open[0] = 1; attached[0] = 1 }
  do
  APPEND(1) APPEND(2) APPEND(3)
  STORE(0) STORE(1)
  :: d_step { commit < least -> commit = least; assert(!recovered || commit <= cut) }
  :: d_step { !recovered && !arrived -> arrived = 1; version++ }
  :: d_step { !recovered && version < 4 -> version++ }                    /* any other entry for this log */
  :: d_step { arrived && !gate[1] -> gate[1] = 1; start = last; acked[1] = last }
  :: d_step { gate[1] && !attached[1] && !sealed[1] -> attached[1] = 1; have[1] = start }
  :: d_step { gate[1] && !open[1] && (attached[1] || BUG == 1) -> open[1] = 1 }
  /* A read needs the leases of the replicas of any one open shard. */
  :: d_step { recovered && (lease[0] || open[1] && lease[1]) -> assert(false) }
  :: d_step { !recovered && reported(0) && (!arrived || reported(1) || BUG == 4) ->
       recovered = 1;
       cut = (BUG == 6 && second != NONE -> max(report[0], second) : min(report[0], second));
       assert(commit <= cut);                                             /* nothing acknowledged is lost */
       for (i : 1 .. cut) {                                               /* every surviving record is whole */
         assert(!(parts[i] & 1) || have[0] >= i);
         assert(!(parts[i] & 2) || attached[1] && have[1] >= i)
       };
       i = 0 }
  :: timeout -> break
  od
}
