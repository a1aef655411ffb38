// Package participant implements a node's side of two-phase commit. It executes requests from saga coordinators on any
// node. When a coordinator is gone, it decides the outcome together with the other participants.
//
// A saga has one participant on each node that holds any of its keys, however many shards those keys are in. The
// participant gives each shard its task (engine.Task) and merges the replies. It then commits on all of its shards or
// aborts on all of them.
//
// # Commit
//
// The coordinator asks all participants to prepare, either together with the last round of steps or after it. That
// request lists every participant. A participant that holds all of its locks and has run its steps is prepared, and its
// response is a vote: from then on it neither commits nor aborts on its own. A participant does not prepare if one of
// its steps violates its engine.Expectation. The saga is committed as soon as all participants have prepared, whether
// or not anyone knows that yet. The client gets its reply when the coordinator has all responses, which takes one round
// trip if the steps were known in advance.
//
// # Without the coordinator
//
// When the coordinator is gone, an unprepared participant aborts, and a prepared participant polls the others for their
// votes. A prepared participant that is polled votes yes. From then on it ignores an abort from the coordinator and
// polls the others itself. An unprepared participant that is polled votes no and will never prepare that attempt. The
// saga commits if all vote yes and aborts if any votes no. All survivors therefore reach the same decision, and so does
// the coordinator if it is still alive.
//
// A participant whose data was lost with its process counts as a yes, because the client may already have received OK.
// The participant on the coordinator's node prepares before any other is asked to. It therefore also counts as a yes
// while that node is down, provided that all others have actually voted yes. If any other node is down, the
// participants wait for it whether or not it has a disk, because its process may still be alive.
//
// # After a restart
//
// A node with a disk logs each participant's prepare record and outcome before it reveals them. Its next incarnation
// can therefore respond on behalf of the previous one (see Host.Successor). A recovered prepared participant may have
// voted yes, so it polls the others. The node votes no on any saga that is not in its log. While the node is down, the
// other participants wait for it to restart.
//
// # Retaining outcomes
//
// The outcome of an attempt must be remembered while another participant may ask for it or a delayed duplicate request
// may arrive. Coordinators measure this time in eras. A new era begins once every saga that began to commit in the
// previous era has finished on all nodes. Participants forget outcomes that are two eras old and ignore requests that
// are two eras old.
package participant
