// Package target starts, inspects and measures the servers that a benchmark runs against.
//
// A Server is an endpoint with a control connection (INFO, DBSIZE, FLUSHALL). If its process runs on this machine, its
// CPU time and memory come from the kernel. Otherwise they come from INFO, and the report says so. The process ID is
// either given by the caller or read from INFO. An ID from INFO is trusted only if that process holds the listening
// socket, because the server may run in another container or on another machine.
//
// A Group is all the servers on one side of a comparison, including cluster members that receive no load directly. Its
// resource usage is the sum over those servers. A SlotMap records which primary serves each slot.
//
// StartPeer and StartCluster start a redis-server and a Redis Cluster to compare with. StartNodes starts a cluster of
// any program that accepts its ports as arguments. Started.Stop stops only the processes that these functions started.
//
// A TroupeCluster is a cluster of Troupe nodes to which a benchmark can add nodes, and in which it can kill them. It
// also counts the traffic between its nodes.
package target
