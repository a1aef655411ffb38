package main

import "slices"

var (
	hotLoads = []selector{
		{title: "BullMQ", load: "BULLMQ"},
		{title: "Sidekiq with one queue", load: "SIDEKIQ"},
		{title: "Celery", load: "CELERY"},
		{title: "Transfers in a script", load: "HOT-DECLARED"},
		{title: "Transfers with WATCH", load: "HOT-WATCH"},
		{title: "A queue with BLMOVE", load: "HOT-BLMOVE"},
	}
	placements = []selector{
		{title: "One node", set: "hot-one"},
		{title: "3 nodes, default", set: "hot-auto"},
		{title: "3 nodes, sparse", set: "hot-sparse"},
	}
	cpuLoads = []selector{
		{title: "GET", load: "GET"}, {title: "SET", load: "SET"},
		{title: "MSET", load: "MSET"}, {title: "EXEC", load: "EXEC"},
	}
	cpuPeers = []selector{
		{title: "One node / Redis", set: "cpu-one", peer: "redis"},
		{title: "One node / Valkey", set: "cpu-one", peer: "valkey"},
		{title: "One node, 16 KiB values / Redis", set: "cpu-large", peer: "redis", optional: true},
		{title: "One node, 16 KiB values / Valkey", set: "cpu-large", peer: "valkey", optional: true},
		{title: "3 nodes, cluster mode / Redis Cluster", set: "cpu-cluster", peer: "redis-cluster"},
		{title: "3 nodes, any keys / replicated Redis", set: "cpu-spanning", peer: "redis-replicated"},
		{title: "3 nodes, any keys / single Redis", set: "cpu-spanning", peer: "redis"},
	}
	cpuSetups = []selector{
		{title: "One node", set: "cpu-one"},
		{title: "16 KiB values", set: "cpu-large", optional: true},
		{title: "Cluster mode", set: "cpu-cluster"},
		{title: "Any keys", set: "cpu-spanning"},
	}
	againstRedis = []selector{{title: "/ Redis", peer: "redis"}}
	againstBoth  = []selector{{title: "/ Redis", peer: "redis"}, {title: "/ Valkey", peer: "valkey", optional: true}}
	besideRedis  = []selector{{title: "Troupe"}, {title: "Redis", server: "redis"}}
)

// summaryTables holds the parts of the README's chart.
var summaryTables = []table{
	{rows: hotLoads, columns: placements, selector: selector{peer: "redis", metric: throughput,
		title: "Applications and hot keys: throughput relative to one Redis, with 0.5 ms added to each round trip"}},
	{rows: cpuPeers, columns: cpuLoads,
		selector: selector{title: "Pipelined commands on random keys: commands per CPU second, relative to the peer"}},
}

// pageTables holds the tables of the page, by the names in their markers.
var pageTables = map[string]table{
	"hot": {
		selector: selector{title: "Throughput / Redis", peer: "redis", metric: throughput},
		rows: slices.Concat(hotLoads, []selector{
			{title: "Transfers with undeclared keys", load: "HOT-COMPUTED"},
			{title: "A script on 1,000 keys", load: "HOT-LOOP"},
			{title: "A counter in MULTI", load: "HOT-MULTI"},
			{title: "A counter alone", load: "HOT-INCR"},
		}),
		columns: slices.Concat(placements, []selector{{title: "Sparse, hash tag", set: "hot-tagged"}}),
	},
	"cpu": {
		selector: selector{title: "CPU time, P=16"}, columns: cpuLoads,
		rows: append([]selector{{title: "One node, µs", set: "cpu-one"}}, cpuPeers...),
	},
	"baseline": {selector: selector{title: "/ Baseline", peer: "baseline"}, rows: cpuSetups, columns: cpuLoads},
	"control":  {selector: selector{title: "/ The same binary", peer: "control"}, rows: cpuSetups, columns: cpuLoads},
	"durability": {
		selector: selector{title: "SET", load: "SET", pipeline: 1},
		rows: []selector{
			{title: "One node, no log", set: "log-one", server: "no-log"},
			{title: "One node, `everysec`", set: "log-one"},
			{title: "One node, `always`", set: "log-one", server: "always"},
			{title: "Redis, `everysec`", set: "log-one", server: "redis-everysec"},
			{title: "Redis, `always`", set: "log-one", server: "redis-always"},
			{title: "Factor 2, `everysec`", set: "log-three"},
			{title: "Factor 2, `always`", set: "log-three", server: "always"},
			{title: "Factor 3, `everysec`", set: "log-three", server: "factor-3"},
			{title: "Factor 3, `always`", set: "log-three", server: "factor-3-always"},
		},
		columns: []selector{
			{title: "CPU µs"}, {title: "Requests/s", metric: throughput},
			{title: "p50 ms", metric: p50Millis}, {title: "p99 ms", metric: p99Millis},
			{title: "CPU µs, P=16", pipeline: 16}, {title: "Requests/s, P=16", pipeline: 16, metric: throughput},
		},
	},
	"tls": {
		selector: selector{title: "CPU time with TLS / without", load: "SET"},
		rows: []selector{
			{title: "Three nodes", peer: "control"},
			{title: "Replicated Redis", server: "redis-replicated", peer: "redis-plain"},
		},
		columns: []selector{
			{title: "GET", set: "tls", load: "GET"}, {title: "SET", set: "tls"},
			{title: "SET, one client", set: "tls-single"}, {title: "SET, 100 kB", set: "tls-large"},
		},
	},
	"backups": {
		selector: selector{title: "With backups / without", server: "backups", peer: troupe}, sets: []string{"backups"},
		columns: []selector{
			{title: "CPU time"}, {title: "Throughput", metric: throughput}, {title: "p99", metric: p99Millis},
		},
	},
	"common":   losses("Command", atBothDepths(againstBoth...), "common"),
	"uncommon": losses("Command", againstBoth, "uncommon", "large", "newer"),
	"scripts":  losses("Script", againstBoth, "scripts"),
	"three-nodes": losses("Command", atBothDepths(
		selector{title: "Cluster mode / Redis Cluster", peer: "redis-cluster"},
		selector{title: "Any keys / single Redis", set: "spanning", peer: "redis"}), "cluster"),
	"json":       losses("Command", againstRedis, "json"),
	"bloom":      losses("Command", againstRedis, "bloom"),
	"timeseries": losses("Load", againstRedis, "timeseries"),
	"search":     losses("Load", againstRedis, "search"),
	"recall":     {selector: selector{title: "Recall", metric: recall}, sets: []string{"search"}, columns: besideRedis},
	"indexes": {
		selector: selector{title: "Index, bytes per entry", metric: bytesEach}, sets: []string{"search"},
		columns: besideRedis,
	},
	"memory": {
		selector: selector{title: "Resident memory", set: "memory", load: "fill"},
		rows:     slices.Concat(besideRedis, []selector{{title: "Valkey", server: "valkey"}}),
		columns: []selector{
			{title: "Empty, MiB", metric: emptyMiB}, {title: "Filled, MiB", metric: fullMiB},
			{title: "Bytes per key", metric: bytesEach},
		},
	},
	"loops": {
		selector: selector{title: "Throughput", metric: throughput}, sets: []string{"loops"},
		columns: []selector{
			{title: "One loop, requests/s"}, {title: "Two loops / one", server: "two-loops", peer: troupe},
			{title: "Two nodes / one", server: "two-nodes", peer: troupe},
		},
	},
	"operations": {
		selector: selector{title: "Operation", metric: seconds}, sets: []string{"operations"},
		columns: []selector{
			{title: "Seconds"}, {title: "Longest wait, ms", metric: longestWait},
			{title: "Redis, seconds", server: "redis"},
		},
	},
}

// losses returns a table that has a row for each load on which Troupe needs more CPU time than a peer.
func losses(title string, columns []selector, sets ...string) table {
	return table{selector: selector{title: title}, columns: columns, sets: sets, brief: true}
}

func atBothDepths(columns ...selector) (both []selector) {
	for _, c := range columns {
		pipelined := c
		c.pipeline, pipelined.pipeline, pipelined.title = 1, 16, "At P=16"
		both = append(both, c, pipelined)
	}
	return both
}
