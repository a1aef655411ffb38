// Package join implements a starting node's side of joining a cluster: when it asks the catalog's leader to admit it,
// what it does about each response, and when it gives up. Package catalog decides whether the node is admitted.
//
// Joiner is a pure state machine. Its inputs are observations of the cluster and the responses to its requests, and
// each input yields the one step that package cluster must carry out next. It has these invariants:
//
//  1. A restarted node sends no request before catalog.MinRestartTime has passed.
//  2. A node has joined only once its own copy of the catalog lists its incarnation. An accepted request is not enough.
//  3. A node that has data of a cluster never gives up on it, unless a recovery has replaced that cluster.
//  4. A refused node repeats its request as soon as it observes a change, and at least every retryInterval.
package join
