// Package upstream makes the cluster replicate a running Redis server, or all masters of a Redis Cluster, until the
// cluster replaces them. It also loads RDB and AOF files into a running cluster. It implements REPLICAOF and `troupe
// import`.
//
// The source is a cluster setting in the catalog. While it is set, all nodes refuse client writes, and keys neither
// expire nor are evicted, because the upstream master decides when they are deleted.
//
// One node runs the job. It receives and verifies the master's snapshot before it deletes anything, and then sends each
// shard its keys. After that, an applier passes the master's commands to a local session, so they are routed and made
// atomic like any client's commands. A failed command is never skipped: the job either starts over or stops with an
// explanation.
package upstream
