// Package commit implements the coordinator's side of two-phase locking and two-phase commit with presumed abort.
// Package txn implements the shards' side, and docs/internals/transactions.md describes the whole protocol and numbers
// its invariants.
//
// An Attempt is a pure state machine for one run of a saga. It decides which requests go to which nodes, when the
// attempt has committed or must abort, and what the client may be told. It does not know what the steps are or where
// they come from. Its caller, package saga, supplies them and drives it as follows:
//
//	Start
//	Enlist, Run      for each round of steps, once Next returns Continue
//	Enlist, Prepare  when no further round depends on the replies
//	Commit           once Next returns Ready
//
// The caller may Abort at any point before Commit. The other inputs are Tick, Sent and the Handle methods. After each
// input, the caller carries out the actions that Next returns, until it is told to wait or the attempt has ended.
//
// Next returns one action at a time instead of a list, because a request to the coordinator's own node is usually
// answered at once, and the response decides what is sent next. All requests can therefore also share one buffer.
//
// Any message may be lost, delayed or reordered. A round is never resent: if it or its response is lost, the attempt
// aborts. Messages carry the attempt's number, so that those of earlier attempts can be recognized.
//
// attempt.go has the normal path, and abort.go and timeouts.go have the failures.
package commit
