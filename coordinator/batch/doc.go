// Package batch combines the calls of an event loop's clients into fewer sagas. The calls that arrive while earlier
// ones are in progress form a batch, which runs as a single saga, so that they share their messages, their locks and
// one commit decision (group commit).
//
// A Batcher decides which calls go together (kind.go and hot.go), when a batch starts (queue.go), and what becomes
// of its calls when it has finished or failed (batch.go). It has no clock and runs no sagas itself; its Host does. The
// programs that execute a batch's calls are in package saga.
//
// # Invariants
//
//   - B1. Every call gets exactly one reply, either from its batch or from a saga of its own.
//   - B2. A call runs again only if its batch had no effect, or if the batch's program has left it out.
//   - B3. Calls that a client added with AddOrdered run in that order, even if their batch is split.
package batch
