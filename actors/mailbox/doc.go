// Package mailbox implements a Proto.Actor mailbox that also lets a caller run the actor on the caller's own goroutine.
//
// Only the holder of the mailbox lock may run the actor. Taking the lock costs one compare-and-swap, so a command for
// an idle shard needs no queue, goroutine switch or future. Posted messages wait in a queue, and Unlock ensures that
// they are processed.
//
// Panics escalate to the supervisor. Suspend, resume and stop work as they do with Proto.Actor's own mailbox.
package mailbox
