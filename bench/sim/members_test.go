package sim

import "github.com/troupedb/troupe/shard/storage/persist"

// memberScenarios use the real catalog and inject MemberFaults, or other faults beyond a single node failure.
var memberScenarios = []scenario{
	{"rf3", 6,
		"SecondFailures PromotedFailures LeaderFailures Extended Held Unshared Failovers FullSyncs Recovered Moved",
		doubleFailures(Faults{Move: 0.05, Lag: 0.2, Slow: 0.02})},
	{"all rf3", 6, "SecondFailures PromotedFailures LeaderFailures Held Unshared Failovers BrokenLinks Moved Pauses " +
		"Cuts Panics", doubleFailures(allFaults)},
	{"duplicates", 6, "DuplicateProcesses Outlived Outlasted Failovers Fenced Discarded Moved Batches",
		func(seed uint64) Options {
			o := replicatedCatalog(
				Faults{MemberFaults: MemberFaults{DuplicateProcess: 0.2}, Move: 0.02, Duplicate: 0.02,
					Lag: 0.2, Slow: 0.02, Skew: 2000})(seed)
			o.Replicated, o.Disks = seed%2 == 0, seed%2 == 1
			if o.Disks { // With disks, a node may fail at any time and a cut does not cost a replica.
				o.Faults.DuplicateProcess, o.Faults.Cut, o.ThinkTime = 0.03, 0.005, 200
			}
			return o
		}},
	{"catalog restarts", 6, "SwitchedOver SwitchedBack SwitchoverFaults SwitchoversCancelled Adopted " +
		"RestartsAbandoned Failovers Compared Batches", func(seed uint64) Options {
		f := Faults{Lag: 0.2, Slow: 0.02, Move: 0.2}
		if seed%2 == 1 {
			f = allFaults
		}
		f.GracefulRestart = 0.3
		o := replicatedCatalog(f)(seed)
		if seed%12 == 0 { // Make calls overlap, so that batches form.
			o.ThinkTime, o.Calls = 20, 100
		}
		return o
	}},
	{"clock jumps", 6, "Jumps Failovers Recovered Moved Expired VoteRequests", func(seed uint64) Options {
		f := allFaults
		f.ClockJump = 0.1
		o := replicatedCatalog(f)(seed)
		o.Replicated, o.Disks = seed%2 == 0, seed%2 == 1
		return o
	}},
	{"frozen", 6, "Freezes Stale Failovers FullSyncs Moved",
		replicatedCatalog(Faults{
			MemberFaults: MemberFaults{Freeze: 0.1}, Move: 0.05, Lag: 0.2, Slow: 0.02, Skew: 2000,
		})},
	{"out of memory", 6, "SyncsRefused ReplicasEvicted Failovers FullSyncs Moved",
		replicatedCatalog(Faults{
			MemberFaults: MemberFaults{OutOfMemory: 0.02}, Crash: 0.1, Move: 0.05, Lag: 0.2, Slow: 0.02,
		})},
	{"lagging", 6, "Queued ReadsPaused TooSlow LateResponses LatePromotions LateSwitchovers Failovers FullSyncs " +
		"SwitchedOver SwitchedBack Moved", func(seed uint64) Options {
		f := Faults{MemberFaults: MemberFaults{ApplyLag: 0.1}, Crash: 0.1, Move: 0.05, Lag: 0.2, Slow: 0.02}
		if seed%2 == 1 {
			f.Crash, f.GracefulRestart = 0, 0.3
		}
		return replicatedCatalog(f)(seed)
	}},
	{"rf3 lagging", 6, "Queued ReadsPaused LatePromotions LateSurvivors SecondFailures Held Unshared Failovers Moved",
		doubleFailures(Faults{MemberFaults: MemberFaults{ApplyLag: 0.1}, Move: 0.05, Lag: 0.2, Slow: 0.02})},
	{"superseded", 6, "SteppedDown Failovers Pauses Moved",
		replicatedCatalog(Faults{
			MemberFaults: MemberFaults{CloseOnFailover: true}, Pause: 0.2, Move: 0.05, Lag: 0.5, Slow: 0.02,
		})},
	{"backpressure", 6,
		"ClientsStopped PeersStopped ForOutput ForHeld ForUncommitted Withheld ReadsPaused Failovers Moved Batches",
		withTightLimits(replicatedCatalog(Faults{
			MemberFaults: MemberFaults{ApplyLag: 0.1}, Crash: 0.05, Move: 0.05, Lag: 0.2, Slow: 0.05,
		}))},
	{"backpressure disks", 6,
		"ClientsStopped PeersStopped ForOutput ForHeld ForUncommitted Withheld SlowSyncs DiskFull Recovered Moved",
		withTightLimits(withDiskFaults(allFaults,
			DiskFaults{Policy: persist.Always, Full: 0.003, Slow: 0.005, Power: 0.6}, func(*Options) {}))},
	{"all pressure", 6, "ClientsStopped PeersStopped ReadsPaused TooSlow LateResponses LatePromotions SteppedDown " +
		"Failovers SecondFailures SwitchedOver Jumps Moved Pauses Cuts Panics",
		func(seed uint64) Options {
			f := allFaults
			f.ApplyLag, f.CloseOnFailover = 0.1, true
			switch seed % 5 {
			case 0:
				return withTightLimits(doubleFailures(f))(seed)
			case 1:
				f.GracefulRestart = 0.3
			case 2:
				f.ClockJump, f.OutOfMemory = 0.02, 0.005
			}
			return withTightLimits(replicatedCatalog(f))(seed)
		}},
}

// withTightLimits wraps a world generator, adding tight limits and enough clients to reach them.
func withTightLimits(generate func(seed uint64) Options) func(seed uint64) Options {
	return withOptions(generate, func(o *Options) { o.Faults.TightLimits, o.Clients, o.Calls = true, 3*o.Clients, 15 })
}

// replicatedCatalog generates worlds with the real catalog and replication.
func replicatedCatalog(f Faults) func(seed uint64) Options {
	return withOptions(cluster(f), func(o *Options) { o.RealCatalog, o.Replicated, o.ThinkTime = true, true, 600 })
}

// doubleFailures generates worlds with the real catalog and a replication factor of 3, in which two nodes fail.
func doubleFailures(f Faults) func(seed uint64) Options {
	f.DoubleFailure = 0.3
	return withOptions(replicatedCatalog(f), func(o *Options) { o.Nodes = 4 + o.Clients%2 })
}
