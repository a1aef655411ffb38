// Command scale measures how the costs of a Troupe cluster grow with its size.
//
// A run starts one cluster after another on this machine, and takes these measurements of each:
//
//  1. The time until the cluster has settled, which means that its shards are balanced and fully replicated.
//  2. The CPU time, traffic and memory of the idle nodes.
//  3. The CPU time and traffic per command, for each workload, through one gateway and through all.
//  4. The time and traffic that it takes to add a node to the cluster, after filling it with data.
//  5. The same for the loss of a node, which returns the cluster to its original size.
//
// All nodes share the machine's cores, so throughput says little about a real cluster. The report therefore shows
// costs, summed over all nodes. The idle cost of step 2 is subtracted in the later steps, because it would dominate
// them in a large cluster. After steps 4 and 5, every key is read back and compared with its value.
//
// The subcommand operations varies the amount of data instead of the number of nodes. It times restarts, moves, exports
// and other operations on three nodes, while a writer checks every reply; see docs/benchmarks.md.
package main
