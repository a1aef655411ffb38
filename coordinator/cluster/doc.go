// Package cluster manages a node's membership. It discovers other nodes, bootstraps or joins a cluster, runs this
// node's Raft instance for the catalog, and renews the node's lease. On the catalog's leader it also marks members up
// or down, changes the voters and starts shard moves. The rest of the node sees the cluster as a series of
// snapshots, which a Subscriber applies, and tells it about itself through a Reporter.
//
// The decisions are made by the pure state machines in packages catalog, consensus, failover, join and leave. Cluster
// drives them through these components:
//
//   - store holds the catalog state, and raftGroup runs the Raft instance that updates it.
//   - network owns the control port and gossip.
//   - discovery finds other nodes, and joiner bootstraps or joins a cluster with the shards in localData.
//   - heartbeatSender sends heartbeats to the leader, whose acknowledgements renew the lease in leaseHolder.
//   - leader responds to heartbeats and runs the lease manager and the controller while this node is the leader.
//   - planner computes the plans for moves and splits in a supervised actor, so that they do not delay leases.
//   - reports holds the status that members report in their heartbeats.
//   - sealer seals the log of a failed primary on its replicas, through a supervised actor.
//   - proposer submits entries to the catalog.
//   - recoverer lets a cluster continue after it has permanently lost quorum.
//   - leaver takes this node out of the cluster, through a supervised actor.
//   - catalogWatcher publishes a Snapshot when the catalog or a member's reachability changes.
//
// The names of the files show the roles: join*.go has the steps of a node that starts, and leader*.go the duties of the
// catalog's leader.
//
// Start loads the node's identity and Raft log, opens the control port, replays the log and starts gossip. It then
// discovers other nodes and either bootstraps a cluster or asks to join one, listing the shards that are on its disk.
// It fails if a live node has the same name. If the log shows that the node is already a member, the node immediately
// asks to rejoin under the same Raft ID. Otherwise it takes a new Raft ID. While a node waits, an operator can inspect
// or recover it through PendingNode.
//
// Gossip is the authority for node addresses, and the catalog is the authority for node identities. The catalog's
// addresses are not enough: a restarted node may have a new address, and the catalog may need that node's vote to
// record it.
package cluster
