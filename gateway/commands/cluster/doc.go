// Package cluster implements the commands that describe or change the topology. CLUSTER, SENTINEL, ROLE, FAILOVER, WAIT
// and WAITAOF present it in the terms of the Redis protocol, and TROUPE administers it.
package cluster
