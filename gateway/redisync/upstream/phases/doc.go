// Package phases decides the steps of one import, as a pure state machine. An actor in package upstream carries them
// out. docs/internals/redis-replication.md describes the protocol.
//
// An import from a server makes attempts until it is switched or stopped, or fails fatally. An import from files makes
// one attempt, which omits Follow. These are the steps of an attempt:
//
//	Receive → Preserve → BeginLoading → Load → Follow → PublishUp ⇄ PublishDown → Close
//	                                      └──→ RollBack → Reopen ───────────────→ Close
//
// The Machine has these invariants:
//
//  1. At most one step runs at a time, and every attempt ends with Close.
//  2. No key is deleted until the new data has been received and decoded, complete existing data has been preserved,
//     and all nodes refuse to read keys.
//  3. Clients can read again only after Load or RollBack has succeeded, or if no key was deleted.
//  4. A failed Load is rolled back even if the import has been stopped.
//  5. At most one check or switch runs at a time. No attempt begins during a switch, because the switch would then make
//     other data writable than it has verified.
package phases
