// Package cluster implements the commands that describe or change the topology. CLUSTER, SENTINEL, ROLE, FAILOVER, WAIT
// and WAITAOF present the topology in Redis terms. TROUPE administers it.
package cluster
