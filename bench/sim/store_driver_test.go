package sim

import (
	"slices"

	"github.com/troupedb/troupe/shard/storage/persist"
)

// checkpointScenarios use stores that sync and write checkpoints.
var checkpointScenarios = []scenario{
	{"checkpoints", 6,
		"Rounds Interrupted Resumed DiskFull SlowSyncs Torn Digests Flips Recovered Moved Pauses Cuts Panics",
		withDiskFaults(allFaults, DiskFaults{Policy: persist.EverySecond, Full: 0.003, Slow: 0.005, Fail: 0.001},
			func(*Options) {})},
	{"fsync always", 6, "Rounds Interrupted Resumed DiskFull SlowSyncs PowerLosses Torn Digests Flips Recovered Moved",
		withDiskFaults(Faults{Crash: 0.05, Move: 0.05, Lag: 0.2, Slow: 0.02},
			DiskFaults{Policy: persist.Always, Full: 0.003, Slow: 0.002, Power: 0.6}, func(*Options) {})},
	{"failing syncs", 6, "Rounds FailedSyncs Rewritten PowerLosses Digests Recovered Moved",
		withDiskFaults(Faults{Crash: 0.01, Move: 0.02, Lag: 0.2, Slow: 0.02},
			DiskFaults{Policy: persist.Always, Fail: 0.005, Power: 0.6}, func(*Options) {})},
	{"lost disks", 6, "Rounds PromotedCheckpoints Failovers DiskFull SlowSyncs Digests FullSyncs Recovered Moved",
		withDiskFaults(Faults{Crash: 0.1, Move: 0.05, Lag: 0.2, Slow: 0.02},
			DiskFaults{Policy: persist.EverySecond, Full: 0.002, Slow: 0.005}, func(o *Options) {
				o.Replicated, o.ThinkTime = true, 600
			})},
	{"recovery points", 6, "Rounds Interrupted Resumed Blackouts Truncations Discarded SlowSyncs Torn Digests",
		withDiskFaults(Faults{MachineFaults: MachineFaults{ClusterPowerLoss: 0.05}, Crash: 0.005, Move: 0.02, Lag: 0.05,
			Slow: 0.02, Duplicate: 0.02},
			DiskFaults{Policy: persist.EverySecond, Full: 0.001, Slow: 0.002}, func(o *Options) {
				o.ThinkTime, o.Calls = 100, 60
			})},
}

// seedCount returns how many seeds of a scenario to run. checkpointScenarios and memberScenarios are slower, so they
// get a quarter of the seeds.
func (sc *scenario) seedCount() int {
	members := slices.ContainsFunc(memberScenarios, func(m scenario) bool { return m.name == sc.name })
	if members || sc.generate(0).Faults.Disk != nil {
		return (*seeds + 3) / 4
	}
	return *seeds
}

// firstSeed returns the scenario's first seed. Only one in twelve worlds of "rf3 lagging" exercises LateSurvivors, and
// none of its first 25 does, so the shortest run that checks coverage starts later.
func (sc *scenario) firstSeed() uint64 {
	if *first == 1 && *seeds == minCoverageSeeds && sc.name == "rf3 lagging" {
		return 101
	}
	return *first
}

func withDiskFaults(f Faults, disks DiskFaults, change func(*Options)) func(seed uint64) Options {
	f.Disk = &disks
	return withOptions(cluster(f), func(o *Options) {
		o.RealCatalog, o.Disks = true, true
		change(o)
	})
}
