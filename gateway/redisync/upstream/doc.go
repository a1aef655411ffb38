// Package importer makes the cluster a replica of a running Redis, or of all masters of a Redis Cluster, until it takes their
// place; and it loads RDB and AOF files into a cluster that runs. It is behind REPLICAOF and `troupe import`.
//
// What the cluster follows is a setting in its catalog. While there is one, all nodes refuse their clients' writes, and keys
// neither expire nor are evicted: the master says when they go. One node runs the job. It receives and verifies the master's
// snapshot before it removes anything (replace.go), and sends each shard its keys (load.go);
// then it passes the master's commands to a session of its own, so they are routed
// and made atomic as any client's are (apply.go). A command that fails is never passed over: the job begins again, or stops and
// says why.
package upstream
