// Package consensus runs one node of a Raft group on top of the RawNode in go.etcd.io/raft, and applies committed
// entries to a state machine (Machine).
//
// A RaftMember is deterministic and performs no I/O. The caller feeds it messages, ticks and requests, and carries out
// each Ready. The package has no goroutines, clocks, sockets or files, and its randomness is seeded. Package runner
// connects a RaftMember to a log, a ticker and a network; simulations supply fakes instead.
//
// The log is saved in the background, and only votes and acknowledgements wait for that. Heartbeats and reads do not,
// and a node applies an entry as soon as a quorum has it on disk, even if its own disk is not part of that quorum. A
// slow disk therefore delays commits and elections, but never the confirmation of a lease.
//
// A group starts with one node, which bootstraps it as the only voter. All other nodes start empty. The leader adds
// them and sends them the state. A node that loses its log must return under a new ID, because the old ID has cast
// votes and acknowledged entries. So should a node whose log turns out to be an older copy; see LogCondition.
//
// PreVote and CheckQuorum are enabled. The RaftMember runs its own election timer, so that timeouts derive from its
// seed rather than from system randomness.
package consensus
