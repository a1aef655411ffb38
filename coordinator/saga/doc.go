// Package saga executes the commands that span shards: multi-key commands, EXEC and scripts. Each of them is atomic and
// isolated. Unlike in the usual saga pattern, no intermediate state is ever visible, because a saga here uses two-phase
// locking and two-phase commit. Users see it as a transaction.
//
// A command is implemented as a Program: sequential code that runs engine commands as Steps, each on its key's shard,
// and writes one reply. A program does not depend on how its steps are executed. There are two modes, which give the
// same result:
//   - Inline: a Runner locks the mailboxes of all shards involved and runs the program on the caller's goroutine,
//     without sending messages. If a shard is busy or remote, or a key is locked, the Runner gives up without any
//     effect.
//   - Coordinated: a Coordinator locks the keys on their shards, sends the steps there, makes one decision, and has all
//     shards commit or roll back. Older sagas win conflicts (wound-wait), so there are no deadlocks. The Coordinator is
//     a state machine that runs its program as a coroutine or as a Plan, which lets tests run it
//     deterministically.
//
// A program that cannot continue where it is running escalates: it is rolled back and starts again, either under a
// Coordinator if it was inline, or in an actor of its own if it would block an event loop.
//
// # Coordinated mode
//
// A participant is a shard on which the saga holds locks. The Coordinator sends these requests to the participants'
// nodes, where package dispatch passes them on to the shards:
//
//	Run     lock these keys, run these steps under a journal, and vote if asked to
//	Commit  make the changes final and unlock; prepared shards get a txn.Commit message instead
//	Abort   roll the changes back and unlock
//
// Each set of steps that a program submits is sent in one round of Run requests. The first round locks all keys that
// are known before the program runs, and runs the first steps. Other keys are locked when a step uses them. No lock is
// released before the attempt ends. If a participant has to wait for a lock, it tells its coordinator. It also wounds
// any younger saga that holds the lock, by notifying that saga's coordinator. A wounded saga that is itself waiting may
// be part of a deadlock, so it aborts and restarts with the same age. Calls that are known to be read-only share their
// locks.
//
// The calls of several clients may run as one saga, called a Batch. A script that declares its keys runs in a
// workspace, which is a private copy of those keys on the coordinator's node.
//
// Any message may be lost or delayed. A Run request is never resent: if it or its response is lost, the saga aborts and
// runs again. Each run of a program is an attempt. Messages carry the attempt number, so that messages from earlier
// attempts can be recognized.
//
// A saga that writes and spans nodes commits by storing its decision in a shard; see package txn.
package saga
