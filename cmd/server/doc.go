// Package gateway assembles and runs a Troupe node.
//
// Start and Join build a Gateway from a Config. They open the listeners, restore data from disk, join the cluster, open
// the shards and start the event loops that serve RESP clients. The package also connects the subsystems that live
// elsewhere (sessions, transaction coordinators, peer connections and replication) and drives the work that spans them:
// periodic ticks, RDB saves, checkpoints, shard moves and shutdown.
package server
