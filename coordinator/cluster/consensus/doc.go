// Package consensus runs one node of a Raft group on top of the RawNode in go.etcd.io/raft, and applies committed
// entries to a state machine (Machine).
//
// A RaftMember is deterministic and performs no I/O. The caller feeds it messages, ticks and requests, and then handles
// each Ready in this order:
//
//  1. Send Ready.BeforeSave. A leader may send entries before it has saved them.
//  2. Write Ready.Save to the log.
//  3. Send Ready.AfterSave. Votes and acknowledgements must not be sent until their state is durable.
//  4. Call Advance, which applies committed entries and reports the requests that have finished.
//
// No other method may be called between Ready and Advance. The package has no goroutines, clocks, sockets or files, and
// its randomness is seeded. Package runner connects a RaftMember to a log, a ticker and a network; simulations supply
// fakes instead.
//
// A group starts with one node, which bootstraps it as the only voter. All other nodes start empty. The leader adds
// them and sends them the state. A node that loses its log must return under a new ID, because the old ID has cast
// votes and acknowledged entries. So should a node whose log turns out to be an older copy; see LogCondition.
//
// PreVote and CheckQuorum are enabled. The RaftMember runs its own election timer, so that timeouts derive from its
// seed rather than from system randomness.
package consensus
