// Package upstream imports data from Redis. It makes the cluster replicate a running Redis server, or all masters of a
// Redis Cluster, until the operator switches writes over to the cluster. It also loads RDB files into a running
// cluster. It implements REPLICAOF and `troupe import`.
//
// The catalog records the import's source and state (see package upstreamstate). During an import, all nodes refuse
// client writes. Keys neither expire nor are evicted, because the upstream master decides when they are deleted.
//
// One node runs the import as a job, whose steps package phases decides and an actor carries out (driver.go). The job
// receives and verifies the master's snapshot before it deletes any existing data, and then sends the keys to their
// shards. After that, an applier passes the master's commands to a local session, which routes and executes them like
// any client's commands. A failed command is never skipped: the job either starts over or stops with an explanation.
// The exceptions are the errors that RedisBloom replicates (modules.go).
//
// The operator finishes a live import in two steps. A check compares every key with the source (check.go). A switch
// makes the source refuse writes and the cluster accept them (switch.go). It is unrelated to a switchover of shards
// between Troupe nodes.
//
// If the source refuses PSYNC, the job reads it with SCAN and DUMP and follows its keyspace notifications (scan.go).
package upstream
