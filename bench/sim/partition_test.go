package sim

// pairPatience is how long a client may wait while two nodes do not reach each other: until the stream has ended, until its
// loss counts as a cut, and then a command on one key looks for its shard.
const partitionReplyTimeout = 13_000

// pairKinds are worlds in which the way between two nodes only is cut, and stays so.
var partitionKinds = []worldKind{
	{"pair", 6, "Cuts Asks Unknown Failed Handed Groups Workspaces", partitioned(Faults{}, partitionReplyTimeout)},
	{"all pair", 6, "Cuts Asks Unknown Failed Crashes Takeovers Revived Moved Pauses Panics", partitioned(allFaults, defaultReplyTimeout)},
}

// pair makes worlds with a lasting cut, whose nodes have their data in memory only, on disks, or with copies.
func partitioned(f Faults, replyTimeout int64) func(seed uint64) Options {
	return func(seed uint64) Options {
		o := cluster(f)(seed)
		o.Nodes, o.ReplyTimeout = 3+int(seed/3%2), replyTimeout
		o.CutAt, o.LastingCut = 1+int(seed*37%300), true
		o.Disks, o.Replicated = seed%3 == 1, seed%3 == 2
		if !o.Disks && !o.Replicated { // see network.losing
			o.Faults.Crash = 0
		}
		return o
	}
}
