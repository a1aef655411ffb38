// Package ledger counts the memory of a node's shards against maxmemory. Every copy of a shard has an Account, whether
// it is served, replicated, arriving or stale, and a shard that has yet to arrive has a reservation. Shards are
// identified by their first slot, which a split does not change.
//
// Invariants:
//
//  1. A shard counts once, with the largest of its copies and its reservation. Data that arrives therefore converts
//     the reservation, and a cutover adds nothing.
//  2. Reservations and idle copies are granted only memory that is free. They keep later writes from taking it, but
//     never take the node over its limit by themselves.
package ledger
