// Package load implements `troupe bench`. It generates load against any RESP server and measures the server's
// throughput, latency, CPU time and memory.
//
// A run iterates over workloads and pipeline depths. The server under test is the target. It can be compared with
// peers, which are servers that the run starts on this machine: a redis-server, a Redis Cluster or another Troupe
// build. Each round on the target is immediately followed by the same round on every peer (A B C A B C …), so that
// background noise affects all of them equally. The report shows the medians across rounds and their ratios. CPU time
// per command is the server's CPU time, as accounted by the kernel and summed across all processes of a cluster.
//
// With --watch-latency, a run instead applies a single steady load and prints its results every second. This mode is
// for observing a cluster during an event such as a failover.
//
// The subpackages are workload (what is sent), drive (how it is sent), target (the servers and their processes) and
// report (output), as well as hotkey (workloads with contention), search (workloads with indexes) and delay (added
// network latency). This package validates the configuration and orchestrates the run. The subpackage loops and the
// command bench/scale are built from the same parts.
package load
