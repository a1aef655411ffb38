// Package sim runs a cluster of real nodes in one testing/synctest bubble, injects faults while clients use it, and
// checks what the clients saw. docs/internals/testing.md explains how to run it and what it cannot find.
//
// No part of a node is mocked. Each node is started with server.Join, as in the binary, and is given three things
// that belong to a simulated machine: a host on the network of package memnet, a vfs.Memory and a clock.Simulated. Time
// is virtual, so a three-second failover takes only as long as its CPU work.
//
// A run starts the cluster that its [Scenario] describes, and then the clients of package history. It injects a few of
// the scenario's faults, one at a time. After each, it repairs the cause and waits until every node reports that the
// cluster has recovered completely, so faults do not overlap. Only scenarios with MayLoseData or MayLoseLogTails exceed
// the failures that docs/guarantees.md allows. The run fails if the cluster does not recover, the history has an
// anomaly, the cluster reports a loss of data that the scenario does not allow, a node logs a panic, or a node does not
// stop. In a scenario with backups, random restore points must also show a state that the clients could have seen.
//
// A [Load] injects no faults. It measures the rate of an application with hot keys in virtual time.
//
// Goroutines cannot be killed or suspended, so two faults are approximations:
//
//   - A crash takes the network and the disk away from the node in one instant, and the node then stops in the
//     background. The next process on the machine finds the disk as it was at that instant.
//   - A pause holds back the node's network I/O and its tickers. Its other timers still fire.
//
// The seed determines the cluster, the faults, the packet delays and the clients' choices. It does not determine the
// order in which Go runs goroutines, so two runs of a seed are similar but not identical.
package sim
