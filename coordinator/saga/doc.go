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
// Package commit implements the protocol, and the Coordinator connects a program to it. Each run of the program is one
// commit.Attempt, and each set of steps that the program submits is one round of that attempt. The first round also
// locks all keys that are known before the program runs. Other keys are locked when a step uses them. Calls that are
// known to be read-only share their locks. If the attempt aborts, the Coordinator stops the program and either runs it
// again, with the same age, or fails the call.
//
// The calls of several clients may run as one saga, called a Batch. A script that declares its keys runs in a
// workspace, which is a private copy of those keys on the coordinator's node.
package saga
