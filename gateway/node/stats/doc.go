// Package stats measures a node's activity and aggregates it across nodes.
//
// Each event loop counts and times its commands in a Loop, without synchronization, and flushes the results to the
// node's Counters and CommandMetrics once per iteration. CommandMetrics also holds the slow log, the latency monitor
// and the hot keys. A Sampler reads those totals a few times per second to derive rates and a History, which holds one
// Sample per interval at several resolutions.
//
// NodeReport is a node's reply to TROUPE STATS. The console, `troupe top` and the health checks consume it. Top finds
// hot keys, and a Surveyor scans the keyspace to group memory usage by key name pattern.
package stats
