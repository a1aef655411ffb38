package sim

// partitionReplyTimeout is how many milliseconds a client may wait while two nodes are partitioned from each other. It
// is the sum of three delays: until the connection breaks, until the break counts as a partition, and until a
// single-key command's routing times out.
const partitionReplyTimeout = 13_000

// partitionScenarios have a lasting partition between just two nodes.
var partitionScenarios = []scenario{
	{"partition", 6, "Cuts VoteRequests Unknown Failed Handoffs Batches Workspaces",
		partitioned(Faults{}, partitionReplyTimeout)},
	{"all partition", 6, "Cuts VoteRequests Unknown Failed Crashes Failovers Recovered Moved Pauses Panics",
		partitioned(allFaults, defaultReplyTimeout)},
}

// partitioned generates worlds with a lasting partition. Depending on the seed, their nodes keep data only in memory,
// on disk, or on replicas.
func partitioned(f Faults, replyTimeout int64) func(seed uint64) Options {
	return func(seed uint64) Options {
		o := cluster(f)(seed)
		o.Nodes, o.ReplyTimeout = 3+int(seed/3%2), replyTimeout
		o.CutAt, o.LastingCut = 1+int(seed*37%300), true
		o.Disks, o.Replicated = seed%3 == 1, seed%3 == 2
		if !o.Disks && !o.Replicated { // See network.recentDataLoss.
			o.Faults.Crash = 0
		}
		return o
	}
}
