// Package stats records a node's activity as time series and aggregates it across nodes. It only reads counters that
// the node maintains anyway.
//
// A History holds one Sample per interval at several resolutions. Node is the report that a node returns for TROUPE
// STATS, which the console, `troupe top` and the health checks consume. Top finds hot keys, and Patterns groups memory
// usage by key name.
package stats
