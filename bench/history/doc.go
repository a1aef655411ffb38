// Package history runs concurrent clients against a cluster, records what they sent and saw, and checks the record
// against docs/guarantees.md. The checker sees nothing but that record and shares no logic with the server, so it works
// for simulated nodes, real processes and redis-server.
//
// [Start] creates the initial data and starts the clients. The caller then injects faults, repairs them, and calls
// [Run.Finish], which reads the final state through every node. [History.Check] returns the anomalies.
//
// Every operation has an [Outcome]. A [Done] operation took effect exactly once, between its call and its return. One
// that was reported as not executed must have had no effect. One whose outcome is unknown takes effect at most once,
// and either entirely or not at all. That must happen before the reply UNKNOWN, but may happen at any time after a
// broken connection or a timeout. Any other reply is itself an anomaly.
//
// Most workloads only append unique elements to their keys, so that the final state shows the order of all writes and
// no later write can hide an earlier mistake. The checker derives the dependencies between operations from that order,
// adds the real-time order, and searches for cycles. The method is that of Kingsbury and Alvaro, "Elle: Inferring
// Isolation Anomalies from Experimental Observations" (VLDB 2020).
//
// The clients block only on channels, timers and the connections that [Options.Dial] returns, so they can run inside
// testing/synctest. A shared counter orders calls and returns, because many events have the same virtual time.
package history
