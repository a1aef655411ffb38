// Package partner keeps copies of a node's shards at other nodes, its partners, and copies of other nodes' shards here.
//
// Each partner has a link of its own, on which the node's log goes (changelog), with copies of the shards in between
// (standby). It takes all that comes, on a goroutine that runs no commands, says at once how far it is, and carries it
// out after that. Once it has everything the catalog takes it into those that may take over; from before that on
// output waits for its word, until the catalog knows that it does not count any more.
package replication
