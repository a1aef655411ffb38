// Package participant is a node's part in sagas: what the coordinators of all nodes order
// of it, and what it decides with other participants where a coordinator is gone.
//
// A saga has one participant on each node that has some of its keys, however many shards
// these are in. The participant hands each shard its task (engine.Task), puts the replies
// together, and ends all of them in the same way.
//
// # Commit
//
// With the last round of steps, or after it, the coordinator asks all participants to
// prepare: engine.Order.Prepare names them all. One that has all its locks and has run its
// steps is prepared, and its answer a promise: it neither commits nor aborts by itself. One
// whose step has not met its engine.Expectation is not prepared. When
// all have answered the saga is committed, wherever that is known. So the client has its
// reply then, after one round trip if the steps were known beforehand.
//
// # Without the coordinator
//
// A participant that is not prepared aborts when its coordinator is gone. A prepared one asks
// the others. Whoever is prepared says Yes, and from then on does not obey the coordinator's
// Abort either, but asks in its turn; whoever is not says No, and never will prepare that
// attempt. All Yes: commit; one No: abort. So whoever is left comes to the same decision, and
// to the same as the coordinator if that lives after all. What has been lost with its process
// counts as a Yes, as its client may have been told OK. So does the coordinator's own node
// while it is down, provided that all others have really said Yes: its participant was
// prepared before any other was asked to be. Any other node that is down is waited for,
// with or without a disk, because its process may be alive.
//
// # After a restart
//
// The log of a node with a disk has what each participant has promised, and how that has ended
// (about.go), before anybody hears of it. So the node's next process answers for the last one: Host.Heir.
// A participant that was prepared may have said Yes, and asks the others. What the log does not have is
// a No. Who is down with a disk is waited for.
//
// # What is remembered
//
// How an attempt has ended must be known as long as another participant may ask, or a late
// copy of its orders may come. Coordinators count time in eras: the next one begins when all
// has ended everywhere that was ending in the era before this one. So what ended two eras ago
// is forgotten, and orders that are two eras old are ignored.
package participant
