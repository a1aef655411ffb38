// Package participant implements a node's side of two-phase commit. It executes the requests of saga coordinators on
// all nodes, and decides the outcome together with the other participants when a coordinator is gone.
//
// A saga has one participant on each node that holds any of its keys, however many shards those keys are in. The
// participant gives each shard its task (engine.Task), merges the replies, and commits or aborts all of its shards
// alike.
//
// # Commit
//
// With or after the last round of steps, the coordinator asks all participants to prepare. That request lists every
// participant. A participant that holds all of its locks and has run its steps is prepared, and its response is a vote:
// from then on it neither commits nor aborts on its own. A participant does not prepare if one of its steps violates
// its engine.Expectation. The saga is committed as soon as all participants have prepared, whether or not anyone knows
// that yet. The client gets its reply when the coordinator has all responses, which takes one round trip if the steps
// were known in advance.
//
// # Without the coordinator
//
// A participant that is not prepared aborts when its coordinator is gone. A prepared one polls the others. A prepared
// participant votes yes. From then on it ignores an abort from the coordinator and polls the others itself. An
// unprepared participant votes no and will never prepare that attempt. The saga commits if all vote yes and aborts if
// any votes no. All survivors therefore reach the same decision, which also matches the coordinator's if that is still
// alive.
//
// A participant whose data was lost with its process counts as a yes, because the client may have been told OK. The
// participant on the coordinator's node also counts as a yes while that node is down, provided that all others have
// actually voted yes, because it prepared before any other was asked to. Any other node that is down is waited for,
// with or without a disk, because its process may be alive.
//
// # After a restart
//
// A node with a disk logs each participant's prepare record and outcome before it reveals them. Its next incarnation
// can therefore respond on behalf of the previous one (see Host.Successor). A recovered prepared participant may have
// voted yes, so it polls the others. A saga that is not in the log gets a no. A node with a disk that is down is waited
// for.
//
// # Retaining outcomes
//
// The outcome of an attempt must be remembered for as long as another participant may ask for it or a delayed duplicate
// of its requests may arrive. Coordinators measure this time in eras. A new era begins once every saga that began to
// commit in the previous era has finished on all nodes. Participants forget outcomes that are two eras old and ignore
// requests that are two eras old.
package participant
