// Package dispatch decides what a node does with the requests of saga coordinators.
//
// A coordinator sends one request to each node, however many of that node's shards are participants in the saga. The
// node gives each shard its task (engine.Task), merges the replies, and remembers where the attempt has branches, so
// that it can end them when the coordinator says so or goes silent.
//
// Table is the state machine that does this. It takes events and returns Actions, and it has no locks, clocks or
// shards. Package dispatcher carries out the actions. A Table is kept only in memory. Once a shard has prepared, the
// transaction is part of the shard's data and is resolved by package txn, whatever becomes of the Table.
//
// An attempt enters the Table with its first round, and leaves it when its branches end. In between, it changes state
// as follows:
//
//	idle        -> dispatching  a round starts
//	dispatching -> idle         all tasks have finished immediately
//	dispatching -> waiting      some have not
//	dispatching -> cancelled    the attempt is asked to end
//	waiting     -> idle         the last task finishes
//	idle        -> deciding     a home on this node is asked to log the changes with its decision
//	deciding    -> decided      the home has done so
//	deciding    -> idle         the home refuses
//
// # Invariants
//
//   - D1. The rounds of an attempt run one at a time and without gaps. The node may have released the attempt's
//     branches between two rounds, and a later round must not silently start new ones.
//   - D2. No branch is ended while a round is being dispatched, because a later task of that round would start a branch
//     that nothing ends.
//   - D3. The node does not end branches while its home may be logging their changes with the decision. Once the home
//     has logged them, the branches commit even if the coordinator has gone.
//   - D4. The node releases the branches of a silent coordinator only after releaseTicks ticks and minSilence of time,
//     or after minSilenceOfFailed if the catalog has recorded its failure.
//   - D5. A probe does not repeat a response that the caller is still encoding. The coordinator could otherwise go on
//     over another connection, and its next request would reuse the memory of that response.
package dispatch
