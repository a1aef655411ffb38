// Package load implements `troupe bench`. It generates load against any RESP server and measures the server's
// throughput, latency, CPU time and memory.
//
// A run iterates over workloads and pipeline depths. With peers, each round on the target is immediately followed by
// the same round on a redis-server, a Redis Cluster, or both, on this machine (A B C A B C …), so that background noise
// affects all of them equally. The report shows the medians across rounds and their ratios. CPU time per command is
// that of the server, as accounted by the kernel and summed across all processes of a cluster.
//
// A watch is the other kind of run: a single steady load that is reported every second, for observing a cluster during
// an event such as a failover.
//
// The subpackages are workload (what is sent), drive (how it is sent), reply (counting replies), target (the servers
// and their processes) and report (output). This package validates the configuration and orchestrates the run. It does
// not depend on Troupe's internals.
package load
