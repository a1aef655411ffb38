// Package sim is a deterministic simulator of a whole cluster: gateways and their clients, saga coordinators, shard
// engines, peer connections, shard moves, and a control plane that stands in for the catalog. One run is called a
// World. Its scheduling, network, clocks and faults all derive from a single seed. There are no sockets and no
// goroutines that could affect a run's outcome, so a seed that fails once fails every time.
//
// The state machines are the production ones: shard/engine, coordinator.Coordinators with its participants and batches,
// and shard/wire for everything that crosses the network. They are surrounded by small models that follow the
// production rules for command forwarding, shard lifecycle, blocked clients and leases. A shard move transfers its data
// in one piece.
//
// By default the control plane never fails. With Options.RealCatalog it is the production catalog, whose leader is one
// of the simulated processes and fails with it. Replicas are then synced, added and removed as in package replication,
// using the production snapshot scans, frames and standbys. All machines may also lose power and return to a recovery
// point.
//
// # Faults
//
// Messages are dropped, duplicated, delayed and reordered. Coordinators panic at any message that they receive or send,
// and are recovered. Shards stall. Processes pause, with their input queuing up, until they are declared down; they
// then resume with their data, but do not serve without a lease. Processes crash and restart with empty shards,
// immediately, later or never. Links between nodes and to the control plane are cut in one or both directions. Clocks
// are skewed, in some worlds by a minute, and with the real catalog they also drift by up to 10%. Topologies may reach
// a node late. Shards move throughout the run. The tests define several kinds of world, and each kind checks that it
// exercised the situations it was designed for.
//
// In most worlds only one node is unhealthy at a time (see node.mayFail). With Options.Replicated, a replica is
// promoted after a failure or for a graceful restart. With Options.Disks, nodes run shard/storage/persist on in-memory
// files. Any number of them may then crash at once, and each restarts from its own files.
//
// With DiskFaults, the production stores also sync and write checkpoints. They run as coroutines that wait for the
// disk, for shards and for recovery points, and processes crash in the middle of that work. Disks fill up temporarily.
// A sync may take two seconds, or fail and never write its data. Data that was unsynced at a crash stays unsynced, and
// a power loss tears or discards it. With replication, every crash also loses the disk. The following are not
// simulated: the gateway's rejection of writes while the disk is full, replicas on disk, faults during recovery, and an
// operating system that evicts the data of a failed sync from its cache.
//
// Some worlds with the real catalog add further faults (see MemberFaults):
//   - A replication factor of 3 and a second failure within five seconds, possibly of the promoted node or the leader.
//     Promoted nodes and surviving replicas run the production package failover.
//   - A member that is restarted while its old process is still alive.
//   - Graceful restarts using the production catalog and standbys, even while shards move. The restarted process has no
//     disk.
//   - Wall clocks that jump by up to an hour in either direction, and machines that freeze along with all of their
//     clocks. A shard's time is not checked after a jump. A machine that has just woken may serve stale reads, but no
//     other anomaly is allowed.
//   - Replicas that run out of memory, so that they are never synced or are removed.
//   - Replicas that acknowledge immediately and apply later, including during full syncs, failovers and graceful
//     restarts. This uses a model of the production apply queue. A replica that is removed for lagging counts as a
//     separate failure.
//   - Processes that close their shards when they learn that they have been failed over. In other worlds they keep them
//     open until they exit.
//   - Tight limits on held output, with clients that share connections. The output queues and the backpressure rule are
//     the production ones, while the connections are models.
//
// With FaultPoint.LastingCut, only the link between two nodes is cut, for longer than a client is allowed to wait.
//
// # Checks
//
// Clients run random commands, transactions with and without WATCH, scripts that compute or declare their keys, and
// blocking list moves. Every call that takes effect has a known linearization point: a single command when it runs, and
// a saga when it holds all of its locks. The check is therefore exact. All calls are replayed serially in that order on
// a fault-free node, and every reply and the final state must match. This establishes strict serializability, because
// each linearization point lies between the start of its call and the reply. Failures are treated as follows:
//   - A shard that was lost with its process is emptied in the replay at the point where it reopens. One kind of saga
//     can span that point; see localShardLosses.
//   - A call that returned UNKNOWN is replayed in full if it took effect. A call whose reply says that it had no effect
//     must not have taken effect.
//   - An acknowledged write survives unless its shard is lost.
//   - Whatever a crash removes from the end of a log is removed from the history, and must not have been acknowledged
//     or observed.
//   - Batched calls take effect in order at their batch's linearization point. If the batch was rolled back, each takes
//     effect at its own point instead. No call takes effect twice.
//
// The expiry of a key also has a linearization point, which its shard reports. If a crash undoes an expiry, DBSIZE
// counts the key until it expires again. Only commands with a single round of steps touch expiring keys, which excludes
// RENAME and scripts. A shard's time must advance with real time, regardless of other nodes' clocks.
//
// With the real catalog, these invariants are checked whenever a commit position advances or the catalog changes:
//   - Every in-sync replica holds everything that was ever committed.
//   - Only an in-sync replica is promoted, and only in place of a process that has no lease.
//   - The data of a shard is never abandoned.
//   - Replicas receive each record once, and their digests match those of their primaries.
//   - Every surviving replica holds its shard.
//   - A process that is replaced by a new incarnation of its member has no lease.
//
// Ten seconds after the last fault, all shards must be open and fully replicated. Cluster power losses are checked by a
// ledger instead of a replay.
//
// With checkpoints, a copy of the disk is loaded at every crash and at random times: unchanged, after a power loss, or
// with a flipped bit. The log must reach the commit position, and the checkpoints and the log must reproduce the digest
// that each shard had where the log ends. A flipped bit must be reported or harmless, except in the last frames, where
// it is indistinguishable from a torn write.
//
// With tight limits, backpressure is checked after every step. The output held per connection and per node, and the
// uncommitted records of single-key commands and saga requests, may exceed their limits only by the calls that were in
// progress when their connections were last read. A replica's apply queue may exceed its limit by at most one frame. A
// log append that blocked would hang the simulation. No limit is checked for other records (moves, expiry and the
// node's own sagas), for requests and responses that wait at the node that opened their connection, for published
// messages, or for data that waits for a replication socket.
//
// At the end of a run all faults stop. Every call must then have exactly one reply, and within a time limit no lock,
// journal, participant, decision, held output or unread input may remain.
//
// # Running the simulator
//
// go test ./bench/sim runs 12 seeds of each kind of world, and a quarter as many of the slower kinds. From 100 seeds,
// which .ci/run uses, it also checks that each kind reached the situations that it was designed for. To run more:
//
//	go test ./bench/sim -run TestSeeds -timeout 1h -seeds 10000 -seed 1
//	go test ./bench/sim -run 'TestSeeds/all$' -seeds 10000 -seed 20000
//	go test ./bench/sim -run TestEveryFaultPoint -timeout 1h -worlds 20
//
// The -seed flag sets the first seed, and -keep-going continues after a failure. To trace a failing seed, run it with
// -seeds 1 -trace-failures. Seeds that have found bugs are listed in testdata/seeds.txt and are always run, although a
// code change may make a seed take a different path.
package sim
