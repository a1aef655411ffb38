/* Failover of one shard on three nodes: in-sync replica sets, Recover and read leases.

   The primary commits a write once every replica in its output gate has acknowledged it, and replicas apply only
   committed writes. The primary answers a read at once only while it holds a lease from each of those replicas. The
   catalog entry Add puts a replica in the in-sync set after a full sync, and Drop removes it.

   To fail over, the catalog leader seals the in-sync replicas. A sealed replica stops acknowledging, waits for the
   lease that it granted to expire, and reports which writes it has. The catalog entry Recover cuts the log at the
   shortest report, keeps only the reporters in sync, and makes one of them the primary of the next epoch.

   The model asserts that every write that a client has observed survives each failover, that no read is stale, and
   that no replica has applied a write beyond the cut.

   A history is a set of writes with one bit for each write. No node is marked as failed. Instead, any node can be
   replaced or dropped at any moment and keeps running afterwards. Time is abstract: the model assumes that a
   replica waits longer than the lease it granted.

   -DBUG=n seeds one fault:
      1  a replica applies beyond the commit position     5  a sealed replica keeps acknowledging
      2  a replica reports before its lease has expired   6  one of a shard's replicas suffices for a lease
      3  a replica leaves the output gate before Drop     7  Add precedes the commit of the full sync's position
      4  a replica that did not report stays in sync */
#ifndef W
#define W 2      /* writes */
#endif
#ifndef CHANGES
#define CHANGES 2 /* total number of drops and full syncs */
#endif
#ifndef BUG
#define BUG 0
#endif
#define E 3
#define has(set, i) ((set) >> (i) & 1)
#define within(a, b) (((a) & ~(b)) == 0)
#define on(set, i) set = set | 1 << i
#define off(set, i) set = set & ~(1 << i)

byte epoch, primary[E], cut[E], kept[E], insync = 6, reported, adding, changes;   /* the catalog and its leader */
byte opened = 1, log[E], commit[E], gate[E], lease[E], dropped[E], acked[E*3];   /* the primary of each epoch */
byte view[3], have[3], applied[3], follows = 6, sealed;                        /* replicas */
/* seen holds the writes that clients have observed */
byte writes, seen, c;

#define low(x) ((x) & (256 - (x)))
#define part(e, n) (has(gate[e], n) -> acked[e*3+n] : 255)
#define least(e) (log[e] & part(e, 0) & part(e, 1) & part(e, 2))
#define end(R, n) (has(R, n) -> have[n] : 255)
#define linked(e, n) (has(opened, e) && view[n] == e && has(follows, n) && (!has(sealed, n) || BUG == 5))

#define PRIMARY(e) \
  :: d_step { has(opened, e) && writes < W -> on(log[e], writes); writes++ } \
  :: d_step { has(opened, e) && !within(least(e), commit[e]) -> \
       commit[e] = least(e); assert(within(seen, log[e]) || within(commit[e], seen)); seen = seen | commit[e] } \
  :: d_step { has(opened, e) && (within(gate[e], lease[e]) || BUG == 6 && (gate[e] & lease[e])) && \
       log[e] == commit[e] -> \
       assert(within(seen, log[e])); seen = seen | log[e] } \
  LINK(e, 0) LINK(e, 1) LINK(e, 2)

#define LINK(e, n) \
  :: d_step { linked(e, n) && !within(log[e], have[n]) -> c = log[e] & ~have[n]; have[n] = have[n] | low(c); c = 0; \
       if :: BUG == 1 -> applied[n] = have[n] :: else fi } \
  :: d_step { linked(e, n) && has(gate[e], n) && !within(have[n], acked[e*3+n]) -> acked[e*3+n] = have[n] } \
  :: d_step { linked(e, n) && !within(commit[e] & have[n], applied[n]) -> applied[n] = commit[e] & have[n] } \
  :: d_step { linked(e, n) && has(gate[e], n) && !has(lease[e], n) -> on(lease[e], n) } \
  :: d_step { has(lease[e], n) -> off(lease[e], n) } \
  :: d_step { has(gate[e], n) && (has(dropped[e], n) || BUG == 3) -> \
       off(gate[e], n); off(dropped[e], n); off(lease[e], n); acked[e*3+n] = 0 } \
  :: d_step { e == epoch && changes < CHANGES && has(gate[e], n) && !has(dropped[e], n) -> \
       changes++; off(insync, n); off(reported, n); off(adding, n); on(dropped[e], n) } \
  :: d_step { changes < CHANGES && has(opened, e) && n != primary[e] && view[n] == e && !has(gate[e], n) -> \
       changes++; on(gate[e], n); on(follows, n); off(sealed, n); have[n] = log[e]; applied[n] = log[e]; \
       acked[e*3+n] = log[e] } \
  :: d_step { e == epoch && has(gate[e], n) && !has(dropped[e], n) && !has(insync, n) && \
       (within(applied[n], commit[e]) || BUG == 7) -> on(insync, n) }

#define NODE(n) \
  :: d_step { view[n] == epoch && has(insync, n) && !has(sealed, n) -> on(sealed, n) } \
  :: d_step { view[n] == epoch && has(insync, n) && has(sealed, n) && !has(reported, n) && \
       (!has(lease[epoch], n) || BUG == 2) -> on(reported, n) } \
  :: d_step { view[n] < epoch -> view[n]++; c = view[n]; off(sealed, n); \
       if \
       :: has(kept[c], n) -> assert(within(applied[n], cut[c]) && within(cut[c], have[n])); have[n] = cut[c]; \
       applied[n] = cut[c] \
       :: else -> off(follows, n); have[n] = 0; applied[n] = 0 \
       fi; \
       if \
       :: primary[c] == n -> on(opened, c); log[c] = cut[c]; commit[c] = cut[c]; gate[c] = kept[c] & ~(1 << n); \
       off(follows, n); have[n] = 0; applied[n] = 0 \
       :: else \
       fi; c = 0 }

#define RECOVER(R, n) \
  :: d_step { epoch < E-1 && within(R, reported) -> \
       epoch++; primary[epoch] = n; cut[epoch] = end(R, 0) & end(R, 1) & end(R, 2); \
       assert(within(seen, cut[epoch])); \
       kept[epoch] = (BUG == 4 -> insync : R); insync = kept[epoch] & ~(1 << n); reported = 0 }

active proctype world() {
  gate[0] = 6;
  do
  PRIMARY(0) PRIMARY(1) PRIMARY(2)
  NODE(0) NODE(1) NODE(2)
  RECOVER(1, 0) RECOVER(2, 1) RECOVER(4, 2)
  RECOVER(3, 0) RECOVER(3, 1) RECOVER(5, 0) RECOVER(5, 2) RECOVER(6, 1) RECOVER(6, 2)
  :: timeout -> break
  od
}
