// Package info implements the commands that describe a node and its workload: INFO, MEMORY, LATENCY, SLOWLOG, HOTKEYS,
// TROUPE STATS, COMMAND, MODULE, TIME and LOLWUT. It also supplies these statistics to the console and the metrics
// endpoint.
package info
