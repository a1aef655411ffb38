package sim

import "github.com/troupedb/troupe/shard/storage/persist"

// memberKinds are whole worlds in which more befalls members than one failure at a time.
var memberKinds = []worldKind{
	{"three", 6, "Seconds Heirs Leaders Extended Held Unshared Takeovers Fills Revived Moved",
		doubleFailures(Faults{Move: 0.05, Lag: 0.2, Slow: 0.02})},
	{"all three", 6, "Seconds Heirs Leaders Held Unshared Takeovers Broken Moved Pauses Cuts Panics", doubleFailures(allFaults)},
	{"twins", 6, "Twins Outlived Outlasted Takeovers Fenced Forgotten Moved Groups", func(seed uint64) Options {
		o := replicatedCatalog(Faults{MemberFaults: MemberFaults{DuplicateProcess: 0.2}, Move: 0.02, Duplicate: 0.02, Lag: 0.2, Slow: 0.02, Skew: 2000})(seed)
		o.Replicated, o.Disks = seed%2 == 0, seed%2 == 1
		if o.Disks { // where a node may fail at any time, and a cut costs no copy
			o.Faults.DuplicateProcess, o.Faults.Cut, o.Think = 0.03, 0.005, 200
		}
		return o
	}},
	{"whole rests", 6, "Lent Returned Mishaps Recalled Adopted Unawaited Takeovers Compared Groups", func(seed uint64) Options {
		f := Faults{Lag: 0.2, Slow: 0.02, Move: 0.2}
		if seed%2 == 1 {
			f = allFaults
		}
		f.GracefulRestart = 0.3
		o := replicatedCatalog(f)(seed)
		if seed%12 == 0 { // calls that overlap, of which groups are made
			o.Think, o.Calls = 20, 100
		}
		return o
	}},
	{"jumps", 6, "Jumps Takeovers Revived Moved Expired Asks", func(seed uint64) Options {
		f := allFaults
		f.ClockJump = 0.1
		o := replicatedCatalog(f)(seed)
		o.Replicated, o.Disks = seed%2 == 0, seed%2 == 1
		return o
	}},
	{"frozen", 6, "Freezes Stale Takeovers Fills Moved", replicatedCatalog(Faults{MemberFaults: MemberFaults{Freeze: 0.1}, Move: 0.05, Lag: 0.2, Slow: 0.02, Skew: 2000})},
	{"full", 6, "Cramped Outgrown Takeovers Fills Moved", replicatedCatalog(Faults{MemberFaults: MemberFaults{OutOfMemory: 0.02}, Crash: 0.1, Move: 0.05, Lag: 0.2, Slow: 0.02})},
	{"behind", 6, "Queued Choked Outrun LateAnswers LateHeirs LateGifts Takeovers Fills Lent Returned Moved", func(seed uint64) Options {
		f := Faults{MemberFaults: MemberFaults{ApplyLag: 0.1}, Crash: 0.1, Move: 0.05, Lag: 0.2, Slow: 0.02}
		if seed%2 == 1 {
			f.Crash, f.GracefulRestart = 0, 0.3
		}
		return replicatedCatalog(f)(seed)
	}},
	{"three behind", 6, "Queued Choked LateHeirs LateHolders Seconds Held Unshared Takeovers Moved",
		doubleFailures(Faults{MemberFaults: MemberFaults{ApplyLag: 0.1}, Move: 0.05, Lag: 0.2, Slow: 0.02})},
	{"deposed", 6, "Abdicated Takeovers Pauses Moved", replicatedCatalog(Faults{MemberFaults: MemberFaults{CloseOnFailover: true}, Pause: 0.2, Move: 0.05, Lag: 0.5, Slow: 0.02})},
	{"tight", 6, "ClientsStopped StreamsStopped ForOutput ForHeld ForUnsafe Withheld Choked Takeovers Moved Groups",
		withTightLimits(replicatedCatalog(Faults{MemberFaults: MemberFaults{ApplyLag: 0.1}, Crash: 0.05, Move: 0.05, Lag: 0.2, Slow: 0.05}))},
	{"tight disks", 6, "ClientsStopped StreamsStopped ForOutput ForHeld ForUnsafe Withheld SlowSyncs NoRoom Revived Moved",
		withTightLimits(withDiskFaults(allFaults, DiskFaults{Policy: persist.Always, Full: 0.003, Slow: 0.005, Power: 0.6}, func(*Options) {}))},
	{"all strains", 6, "ClientsStopped StreamsStopped Choked Outrun LateAnswers LateHeirs Abdicated Takeovers Seconds Lent Jumps Moved Pauses Cuts Panics",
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

// crowd makes worlds with tight limits, and clients enough to reach them.
func withTightLimits(make func(seed uint64) Options) func(seed uint64) Options {
	return with(make, func(o *Options) { o.Faults.TightLimits, o.Clients, o.Calls = true, 3*o.Clients, 15 })
}

// whole makes whole worlds with copies.
func replicatedCatalog(f Faults) func(seed uint64) Options {
	return with(cluster(f), func(o *Options) { o.RealCatalog, o.Replicated, o.Think = true, true, 600 })
}

// three makes whole worlds with three copies, in which two nodes fail.
func doubleFailures(f Faults) func(seed uint64) Options {
	f.DoubleFailure = 0.3
	return with(replicatedCatalog(f), func(o *Options) { o.Nodes = 4 + o.Clients%2 })
}
