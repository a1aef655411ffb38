package sim

import (
	"slices"
	"time"

	"github.com/troupedb/troupe/bench/history"
)

// Scenario is a kind of cluster and the faults that it must survive. A run's seed makes the remaining choices.
type Scenario struct {
	Name              string
	Nodes             []int // the possible numbers of data nodes
	Witnesses         int
	ReplicationFactor int
	Sync              string // the appendfsync policy, or "" if the nodes have no data directory
	// MayLoseData is set if the faults exceed the promised number of failures.
	MayLoseData bool
	// MayLoseLogTails is set if several machines lose unsynced writes, but not at the same instant. Nothing is promised
	// about the history then, provided that the cluster reports the power failure as a loss.
	MayLoseLogTails bool

	faults       []fault
	staysHealthy bool               // none of the faults is a failure, so no published message may be lost or reordered
	autoSplit    bool               // the cluster starts with one shard, and splits it by itself
	oneEphemeral bool               // the last data node has no data directory
	allShards    bool               // the clients also run history.AllShards
	workloads    []history.Workload // replaces the default workloads if it is not nil
	hotKeys      bool               // most of the clients' keys have hashTag, and splits choose its shard
	contended    bool               // many clients of each event loop compete for keys on all nodes
	placement    string             // the initial value of the setting; "" means that it is sparse for the whole run
	strictOrder  bool               // pipeline-order is strict
	backups      bool               // see withBackups
	standby      bool               // see withStandby
	newOwners    bool               // see withOwnerChanges
	keyPatterns  []string           // the cluster's initial key patterns
	refusals     []string           // see history.CheckOptions
	// zones and maxMemory hold each machine's --zone and --maxmemory, in the order in which the machines are created:
	// the data nodes, the witnesses, and then any that a fault adds. A machine without an element has the default.
	zones, maxMemory []string
	// restoresOldCopy is like MayLoseLogTails, for a node that returns with an older copy of its directory.
	restoresOldCopy bool
	// faultCount, clients, the initial number of shards and replica-spread override the defaults if they are not 0.
	faultCount, clients, shards, spread int
	// iterationTime is NodeConfig.IterationTime. The default is a millisecond.
	iterationTime time.Duration
	// moveTimePerByte is NodeConfig.MoveTimePerByte.
	moveTimePerByte time.Duration
}

// chooseWorkloads returns the workloads of the scenario's clients.
func (s *Scenario) chooseWorkloads() []history.Workload {
	switch {
	case s.workloads != nil:
		return s.workloads
	case s.allShards:
		return slices.Concat(
			[]history.Workload{history.AllShards}, history.DefaultWorkloads(), history.ModuleWorkloads())
	}
	return append(history.DefaultWorkloads(), history.ModuleWorkloads()...)
}

// withWorkloads adds a variant of each named scenario, whose name has a prefix and whose clients run only the given
// workloads.
func withWorkloads(scenarios []*Scenario, prefix string, workloads []history.Workload, names ...string) []*Scenario {
	for _, name := range names {
		s := *scenarios[slices.IndexFunc(scenarios, func(s *Scenario) bool { return s.Name == name })]
		s.Name, s.workloads = prefix+name, workloads
		scenarios = append(scenarios, &s)
	}
	return scenarios
}

// fault injects a fault into a healthy cluster, and returns once it has repaired the cause.
type fault func(*cluster)

var (
	crashes    = []fault{crashOne, onSlowLinks(crashOne), pause, onSlowLinks(pause), skewClocks}
	partitions = []fault{
		isolate, onSlowLinks(isolate), cutOneLink, isolateOneWay, resetConnections, onSlowLinks(resetConnections),
		delayLinks,
	}
	changes   = []fault{gracefulRestart, onSlowLinks(gracefulRestart), moveShards, addNode, drainNode, crashDuringMove}
	oneAtOnce = slices.Concat(crashes, partitions, changes)

	// groupedKeys keeps the history's keys of one group, such as register:3.0 and register:3.1, in one slot.
	groupedKeys = []string{"*:*."}

	crashesInSplits = []fault{
		crashSourceOfSplit, crashTargetOfSplit, onSlowLinks(crashSourceOfSplit), onSlowLinks(crashTargetOfSplit),
	}
	allCrashesInSplits = append([]fault{splitAnd(crashAll), afterCheckpoint(splitAnd(crashAll))}, crashesInSplits...)
)

var (
	pipelined     = []history.Workload{history.Pipelines, history.Queues, history.ConsumerGroups}
	onlyPipelines = []history.Workload{history.Pipelines}
	timed         = []history.Workload{history.Expiry, history.ListAppend}
	// reroutings makes nodes refuse or lose parts of a pipeline.
	reroutings = []fault{
		onSlowLinks(moveShards), onSlowLinks(splitShards), onSlowLinks(resetConnections), onSlowLinks(crashOne),
		onSlowLinks(gracefulRestart), cutOneLink, stallOne,
	}
)

// Scenarios lists all scenarios.
var Scenarios = withWorkloads(seriesScenarios, "search-", []history.Workload{history.Search},
	"healthy-nodes", "crashes", "partitions", "moves", "stalls", "witness", "replication-factor-3", "unreplicated",
	"coordinator-crashes", "uncommitted-tails", "late-decisions", "in-doubt", "crashes-during-switchovers", "restarts",
	"power-loss", "blackouts", "splits-and-crashes", "splits-in-doubt", "spread-crashes", "dense-crashes",
	"gather-changes", "backups-splits-on-disk", "standby-crashes", "standby-moves")

var seriesScenarios = withWorkloads(moduleScenarios, "series-", history.SeriesWorkloads(),
	"crashes", "partitions", "moves", "in-doubt", "restarts", "blackouts", "splits-and-crashes", "dense-crashes",
	"backups-splits-on-disk", "standby-crashes")

var moduleScenarios = withWorkloads(
	slices.Concat(denseScenarios, hotScenarios, gatherScenarios, slowScenarios, starvedScenarios, restartScenarios,
		fullScenarios, recordScenarios),
	"modules-", history.ModuleWorkloads(),
	"crashes", "partitions", "moves", "coordinator-crashes", "restarts", "power-loss", "blackouts",
	"splits-and-crashes", "backups-splits-on-disk", "standby-crashes")

var denseScenarios = withDense(ownerScenarios,
	"crashes", "partitions", "moves", "stalls", "witness", "disks", "restarts", "replication-factor-3", "power-loss",
	"blackouts", "splits-on-disk", "spread-crashes", "backups-restarts", "standby-crashes")

var ownerScenarios = withOwnerChanges(standbyScenarios, "crashes", "partitions", "stalls", "restarts", "blackouts")

var standbyScenarios = withStandby(backupScenarios,
	"crashes", "partitions", "moves", "stalls", "witness", "restarts", "coordinator-crashes", "in-doubt",
	"splits-and-crashes", "splits-on-disk", "key-pattern-changes-and-crashes", "blackouts", "lost-shards")

var backupScenarios = withBackups(spreadScenarios,
	"crashes", "partitions", "moves", "stalls", "witness", "disks", "restarts", "replication-factor-3",
	"coordinator-crashes", "in-doubt", "partitions-in-turn", "crashes-during-switchovers", "splits-and-crashes",
	"splits-on-disk", "splits-in-doubt", "key-pattern-changes-and-crashes", "restarts-during-checkpoints", "blackouts",
	"lost-shards", "lost-quorum", "spread-crashes", "spread-restarts", "spread-replaced-replicas")

var spreadScenarios = withSpread(baseScenarios,
	"crashes", "partitions", "moves", "stalls", "disks", "restarts", "power-loss", "unreplicated", "two-failures",
	"any-two-failures", "failures-while-linking", "failovers-with-slow-replica", "crashes-during-switchovers",
	"crash-during-restart", "coordinator-crashes", "uncommitted-tails", "splits-and-crashes", "splits-on-disk",
	"blackouts", "blackouts-after-moves", "blackouts-after-failovers", "blackouts-after-failovers-factor-3",
	"blackout-without-return", "power-loss-after-failovers", "power-loss-during-checkpoints", "reboot-among-crashes",
	"disk-lost-in-power-loss", "bad-disk", "replaced-replicas", "blackouts-while-replacing")

var baseScenarios = []*Scenario{
	{Name: "crashes", Nodes: []int{3, 4}, ReplicationFactor: 2, faults: crashes},
	{Name: "partitions", Nodes: []int{3, 4}, ReplicationFactor: 2, faults: partitions},
	{Name: "moves", Nodes: []int{3, 4}, ReplicationFactor: 2, faults: changes},
	{
		Name: "distant-move", Nodes: []int{3}, ReplicationFactor: 2, staysHealthy: true,
		faults: []fault{moveOverLongRoundTrips}, faultCount: 1,
	},
	{
		Name: "join-during-export", Nodes: []int{3}, ReplicationFactor: 2,
		faults: []fault{joinDuringExport}, workloads: onlyPipelines, clients: 2, faultCount: 1,
	},
	{
		Name: "backups-late-holds", Nodes: []int{3, 4}, ReplicationFactor: 1, backups: true, clients: 3, faultCount: 1,
		faults: []fault{delayHolds},
	},
	{
		Name: "backups-flushes", Nodes: []int{2, 3}, Witnesses: 1, ReplicationFactor: 1, backups: true, clients: 3,
		faultCount: 1, faults: []fault{flushInEveryWay},
	},
	{
		Name: "backups-wrong-clock", Nodes: []int{3}, ReplicationFactor: 2, backups: true, clients: 3, faultCount: 1,
		faults: []fault{advanceEachClock},
	},
	{
		Name: "backups-hung-node", Nodes: []int{3}, ReplicationFactor: 1, backups: true, clients: 3, faultCount: 1,
		faults: []fault{hangDuringRounds},
	},
	{
		Name: "healthy-nodes", Nodes: []int{3, 4}, ReplicationFactor: 2, staysHealthy: true,
		faults: []fault{onSlowLinks(moveShards), onSlowLinks(addNode)}, clients: 16, faultCount: 2,
	},
	{
		Name: "pipelines-on-slow-links", Nodes: []int{3}, ReplicationFactor: 2, workloads: onlyPipelines,
		faults: []fault{varyDelays}, clients: 24, faultCount: 2,
	},
	{
		Name: "strict-pipelines-on-slow-links", Nodes: []int{3}, ReplicationFactor: 2, workloads: onlyPipelines,
		strictOrder: true, faults: []fault{varyDelays}, clients: 24, faultCount: 2,
	},
	{Name: "pipelines", Nodes: []int{3, 4}, ReplicationFactor: 2, workloads: pipelined, faults: reroutings},
	{
		Name: "strict-pipelines", Nodes: []int{3, 4}, ReplicationFactor: 2, workloads: pipelined, strictOrder: true,
		faults: reroutings,
	},
	// Computation takes no virtual time, so only slow links let time pass within a call.
	{
		Name: "expiry", Nodes: []int{3, 4}, ReplicationFactor: 2, workloads: timed, clients: 12, faultCount: 1,
		faults: []fault{inTurn(varyDelays, stallCutovers, onSlowLinks(anyOf(crashOne, gracefulRestart, pause)))},
	},
	{
		Name: "expiry-with-clock-skew", Nodes: []int{3, 4}, ReplicationFactor: 2, workloads: timed, clients: 12,
		faults: []fault{inTurn(
			onSlowLinks(stepClocks), onSlowLinks(moveShards), stepClocks, onSlowLinks(anyOf(crashOne, gracefulRestart)),
		)},
		faultCount: 1,
	},
	{
		Name: "repeated-changes", Nodes: []int{3}, ReplicationFactor: 2,
		workloads: []history.Workload{history.Counters},
		faults:    []fault{loseCatalogResponse}, clients: 2, faultCount: 1,
	},
	{Name: "witness", Nodes: []int{2}, Witnesses: 1, ReplicationFactor: 2, Sync: "everysec", faults: oneAtOnce},
	{Name: "disks", Nodes: []int{3, 4}, ReplicationFactor: 2, Sync: "everysec", faults: oneAtOnce},
	{
		Name: "restarts", Nodes: []int{3}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{
			gracefulRestart, crashWhileStarting, crashAll, replaceMachine,
			afterCheckpoint(crashOne), afterCheckpoint(crashAll),
		},
	},
	{
		Name: "power-loss", Nodes: []int{3, 4}, ReplicationFactor: 2, Sync: "always",
		faults: []fault{powerLossOne, crashTwo, crashAll, onSlowLinks(crashAll), crashWhileStarting},
	},
	{
		Name: "unreplicated", Nodes: []int{3}, ReplicationFactor: 1, Sync: "always",
		faults: slices.Concat(oneAtOnce, []fault{crashTwo, crashAll}),
	},
	// The next scenarios check those cells of the durability tables in docs/guarantees.md that no other one is sure to
	// reach. They have five nodes if a quorum must survive two failures.
	{
		Name: "factor-1-on-disk", Nodes: []int{5}, ReplicationFactor: 1, Sync: "everysec", MayLoseData: true,
		workloads: onlyPipelines, clients: 2, faultCount: 1,
		faults: []fault{inTurn(
			terminated.leaves(keyServed, keyServed), twoCrashed.leaves(keyUnavailable, keyServed),
			destroyed.leaves(keyUnavailable, keyLost),
		)},
	},
	{
		Name: "factor-1-in-memory", Nodes: []int{3}, ReplicationFactor: 1, MayLoseData: true,
		workloads: onlyPipelines, clients: 2, faultCount: 1,
		faults: []fault{inTurn(
			terminated.leaves(keyServed, keyServed), crashed.leaves(keyUnavailable, keyLost),
		)},
	},
	{
		Name: "factor-2-on-disk", Nodes: []int{5}, ReplicationFactor: 2, Sync: "everysec",
		workloads: onlyPipelines, clients: 2, faultCount: 1,
		faults: []fault{inTurn(
			destroyed.leaves(keyServed, keyServed), twoCrashed.leaves(keyUnavailable, keyServed),
		)},
	},
	{
		Name: "factor-2-in-memory", Nodes: []int{5}, ReplicationFactor: 2, MayLoseData: true,
		workloads: onlyPipelines, clients: 2, faultCount: 1,
		faults: []fault{twoCrashed.leaves(keyUnavailable, keyLost)},
	},
	{
		Name: "factor-3-on-disk", Nodes: []int{3}, ReplicationFactor: 3, Sync: "everysec",
		workloads: onlyPipelines, clients: 2, faultCount: 1,
		faults: []fault{inTurn(
			terminated.leaves(keyServed, keyServed), destroyed.leaves(keyServed, keyServed),
		)},
	},
	{
		Name: "unsynced-crashes", Nodes: []int{3}, ReplicationFactor: 2, Sync: "no",
		faults: []fault{crashAll}, faultCount: 1,
	},
	{
		Name: "unsynced-blackouts", Nodes: []int{3}, ReplicationFactor: 2, Sync: "no", MayLoseLogTails: true,
		faults: []fault{afterCheckpoint(powerLossAll)}, workloads: onlyPipelines, clients: 4, faultCount: 1,
	},
	{Name: "replication-factor-3", Nodes: []int{3, 4}, ReplicationFactor: 3, faults: oneAtOnce},
	{
		Name: "crashes-during-switchovers", Nodes: []int{3}, ReplicationFactor: 3, faults: []fault{crashTargetOfMove},
	},
	{
		Name: "power-loss-during-switchovers", Nodes: []int{3}, ReplicationFactor: 3, Sync: "everysec",
		faults: []fault{powerLossOnTargetOfMove},
	},
	{
		Name: "switchovers-during-checkpoints", Nodes: []int{2}, Witnesses: 1, ReplicationFactor: 2, Sync: "always",
		faults: []fault{switchOverDuringCheckpoint}, faultCount: 1,
	},
	{
		Name: "replica-reads", Nodes: []int{3}, ReplicationFactor: 3,
		faults: []fault{readFromFastReplica}, clients: 2, faultCount: 1,
	},
	{
		Name: "switchovers-with-slow-replica", Nodes: []int{3}, ReplicationFactor: 3,
		faults: []fault{switchOverBesideSlowReplica}, clients: 1, faultCount: 1,
	},
	{Name: "failovers-behind-stalls", Nodes: []int{3}, ReplicationFactor: 3, faults: []fault{crashSourceBehindStall}},
	{
		Name: "crossed-switchovers", Nodes: []int{3}, ReplicationFactor: 3,
		faults: []fault{swapShards, onSlowLinks(swapShards)}, faultCount: 2,
	},
	{
		Name: "two-power-losses", Nodes: []int{3}, ReplicationFactor: 2, Sync: "everysec", MayLoseLogTails: true,
		faults: []fault{powerLossTwo}, faultCount: 1,
	},
	{
		Name: "staggered-blackouts", Nodes: []int{3}, ReplicationFactor: 2, Sync: "everysec", MayLoseLogTails: true,
		faults: []fault{blackoutInTurn}, faultCount: 1,
	},
	{
		Name: "two-failures", Nodes: []int{5}, ReplicationFactor: 3,
		faults: []fault{crashTwo, onSlowLinks(crashTwo), splitInTwo},
	},
	{
		Name: "any-two-failures", Nodes: []int{6}, ReplicationFactor: 3, Sync: "everysec", faultCount: 1,
		faults: []fault{failAnyTwo}, workloads: onlyPipelines, clients: 2,
	},
	{
		Name: "failures-while-linking", Nodes: []int{5}, ReplicationFactor: 3, Sync: "everysec", faultCount: 1,
		faults: []fault{failWhileLinking}, clients: 6,
	},
	{
		Name: "failover-spreads", Nodes: []int{5}, ReplicationFactor: 2, Sync: "everysec", shards: 20, spread: 4,
		faults: []fault{expectSpreadFailover}, workloads: onlyPipelines, clients: 2, faultCount: 1,
	},
	{
		Name: "failover-spreads-factor-3", Nodes: []int{5}, ReplicationFactor: 3, Sync: "everysec", shards: 20,
		faults: []fault{expectSpreadFailover}, workloads: onlyPipelines, clients: 2, faultCount: 1,
	},
	{
		Name: "parallel-repair", Nodes: []int{9}, ReplicationFactor: 2, shards: 36,
		faults: []fault{expectParallelRepair}, workloads: onlyPipelines, clients: 2, faultCount: 1,
	},
	{
		Name: "replaced-replicas", Nodes: []int{4}, ReplicationFactor: 2, Sync: "always", shards: 16, faultCount: 2,
		faults: []fault{whileReplacingReplicas(anyOf(
			crashOne, onSlowLinks(crashOne), powerLossAll, resetConnections, gracefulRestart, withCheckpoints(crashAll),
		))},
	},
	{
		Name: "blackouts-while-replacing", Nodes: []int{4}, ReplicationFactor: 2, Sync: "everysec", shards: 16,
		faults: []fault{
			whileReplacingReplicas((*cluster).cutAllPower),
			withCheckpoints(whileReplacingReplicas((*cluster).cutAllPower)),
		},
		faultCount: 1,
	},
	{
		Name: "crash-during-restart", Nodes: []int{5}, ReplicationFactor: 3, Sync: "everysec",
		faults: []fault{crashSwitchoverTarget}, workloads: onlyPipelines, clients: 2, faultCount: 1,
	},
	{
		Name: "replica-restarts-alone", Nodes: []int{5}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{withShortWait(restartOnlyReplica)}, clients: 6, faultCount: 1,
	},
	{
		Name: "replicas-restart-alone-factor-3", Nodes: []int{4}, ReplicationFactor: 3, Sync: "always",
		faults: []fault{withShortWait(restartOnlyReplica)}, clients: 6, faultCount: 1,
	},
	{
		Name: "blackout-without-return", Nodes: []int{3, 4}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{withShortWait(blackoutWithoutReturn)}, clients: 6, faultCount: 1,
	},
	{
		Name: "lost-successor", Nodes: []int{5}, ReplicationFactor: 2, Sync: "everysec", MayLoseData: true,
		faults: []fault{destroySuccessor}, workloads: onlyPipelines, clients: 2, faultCount: 1,
	},
	{
		Name: "lost-switchover-target", Nodes: []int{5}, ReplicationFactor: 2, Sync: "everysec", MayLoseData: true,
		faults: []fault{destroySwitchoverTarget}, workloads: onlyPipelines, clients: 2, faultCount: 1,
	},
	{
		Name: "disk-lost-after-staggered-stop", Nodes: []int{3, 5}, ReplicationFactor: 2, Sync: "everysec",
		MayLoseData: true, faults: []fault{destroyAfterStaggeredStop}, workloads: onlyPipelines, clients: 2,
		faultCount: 1,
	},
	{
		Name: "old-directory-during-restart", Nodes: []int{5}, ReplicationFactor: 2, Sync: "always", MayLoseData: true,
		faults: []fault{restoreOldDirectoryDuringRestart}, workloads: onlyPipelines, clients: 2, faultCount: 1,
		restoresOldCopy: true,
	},
	{
		Name: "old-directory-after-promotion", Nodes: []int{5}, ReplicationFactor: 2, Sync: "always", MayLoseData: true,
		faults: []fault{restoreOldDirectoryAfterPromotion}, workloads: onlyPipelines, clients: 2, faultCount: 1,
		restoresOldCopy: true,
	},
	{
		Name: "old-directory-beside-stale-copy", Nodes: []int{5}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{restoreOldDirectoryBesideStaleCopy}, workloads: onlyPipelines, clients: 2, faultCount: 1,
		MayLoseData: true, restoresOldCopy: true,
	},
	{
		Name: "old-directory-beside-restarting-node", Nodes: []int{5}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{restoreOldDirectoryBesideRestartingNode}, workloads: onlyPipelines, clients: 2, faultCount: 1,
		MayLoseData: true, restoresOldCopy: true,
	},
	{
		Name: "shortened-journal", Nodes: []int{5}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{shortenJournal}, workloads: onlyPipelines, clients: 2, faultCount: 1, restoresOldCopy: true,
	},
	{
		Name: "empty-directory", Nodes: []int{3}, ReplicationFactor: 1, Sync: "everysec",
		faults: []fault{startWithEmptyDirectory}, workloads: onlyPipelines, clients: 2, faultCount: 1,
	},
	{
		Name: "slow-start", Nodes: []int{3, 4}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{startOneLate}, workloads: onlyPipelines, clients: 2, faultCount: 1,
	},
	{
		Name: "failovers-with-slow-replica", Nodes: []int{5}, ReplicationFactor: 3,
		faults: []fault{crashPrimaryAndSuccessor}, faultCount: 2,
	},
	{
		Name: "failed-syncs", Nodes: []int{3}, ReplicationFactor: 2, Sync: "always",
		faults: []fault{failSyncs}, refusals: []string{"MISCONF"},
	},
	{
		Name: "failed-syncs-and-power-loss", Nodes: []int{3}, ReplicationFactor: 2, Sync: "always",
		faults: []fault{failSyncsBeforeBlackout}, refusals: []string{"MISCONF"}, faultCount: 1,
	},
	{
		Name: "damage-by-failed-syncs", Nodes: []int{1, 3}, ReplicationFactor: 1, Sync: "always",
		faults: []fault{failSyncsOfNeededNodes}, faultCount: 1, refusals: []string{"MISCONF"},
	},
	{
		Name: "damage-by-failed-background-syncs", Nodes: []int{3}, ReplicationFactor: 1, Sync: "everysec",
		faults: []fault{failSyncsOfNeededNodes}, faultCount: 1, refusals: []string{"MISCONF"},
	},
	{
		Name: "damage-on-all-nodes", Nodes: []int{3}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{failSyncsOfNeededNodes}, faultCount: 1, refusals: []string{"MISCONF"},
	},
	{
		Name: "damage-and-power-loss", Nodes: []int{3}, ReplicationFactor: 1, Sync: "always",
		faults: []fault{powerLossDuringRebuild}, faultCount: 1, refusals: []string{"MISCONF"},
	},
	{
		Name: "damage-by-deletion", Nodes: []int{2, 3}, ReplicationFactor: 2, Sync: "always",
		faults: []fault{deleteFiles}, faultCount: 1, refusals: []string{"MISCONF"}, clients: 4,
	},
	{
		Name: "damage-by-deletion-unreplicated", Nodes: []int{1, 3}, ReplicationFactor: 1, Sync: "everysec",
		faults: []fault{deleteFiles}, faultCount: 1, refusals: []string{"MISCONF"}, clients: 4,
	},
	{
		Name: "damage-at-restart", Nodes: []int{3}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{restartWithDamagedFile}, faultCount: 1, clients: 4,
	},
	{
		Name: "damage-of-only-copy", Nodes: []int{3}, ReplicationFactor: 1, Sync: "everysec",
		faults: []fault{misplaceOnlyJournal}, faultCount: 1, clients: 2,
	},
	{Name: "blackouts", Nodes: []int{3}, ReplicationFactor: 2, Sync: "everysec", faults: []fault{blackout}},
	{
		Name: "pipelines-in-blackouts", Nodes: []int{3}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{blackoutDuringPipelines}, workloads: onlyPipelines, clients: 2, faultCount: 1,
	},
	{
		Name: "blackouts-after-failovers", Nodes: []int{3, 4}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{blackoutAfterFailover}, clients: 16, faultCount: 1,
	},
	{
		Name: "blackouts-after-failovers-factor-3", Nodes: []int{3, 4}, ReplicationFactor: 3, Sync: "everysec",
		faults: []fault{blackoutAfterFailover}, clients: 16, faultCount: 1,
	},
	{
		Name: "blackouts-after-failovers-with-witness", Nodes: []int{3}, Witnesses: 1, ReplicationFactor: 2,
		Sync: "everysec", faults: []fault{witnessReturnsFirst}, clients: 16, faultCount: 1,
	},
	{
		Name: "blackouts-with-new-node", Nodes: []int{3}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{addNodeAfterBlackout}, clients: 16, faultCount: 1,
	},
	{
		Name: "blackout-with-node-down", Nodes: []int{3}, ReplicationFactor: 1, Sync: "everysec",
		faults: []fault{blackoutWithNodeDown}, clients: 4, faultCount: 1,
	},
	{
		Name: "blackout-with-node-down-and-witnesses", Nodes: []int{3}, Witnesses: 2, ReplicationFactor: 1,
		Sync: "everysec", faults: []fault{blackoutWithNodeDown}, clients: 4, faultCount: 1,
	},
	{
		Name: "blackout-after-stop", Nodes: []int{3}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{blackoutAfterStop}, clients: 4, faultCount: 1,
	},
	{
		Name: "blackout-after-stop-with-witnesses", Nodes: []int{3}, Witnesses: 2, ReplicationFactor: 2,
		Sync: "everysec", faults: []fault{blackoutAfterStop}, clients: 4, faultCount: 1,
	},
	{
		Name: "blackouts-in-turn", Nodes: []int{5}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{blackoutOfOneAfterAnother}, clients: 6, faultCount: 1,
	},
	{
		Name: "old-directory", Nodes: []int{3}, ReplicationFactor: 2, Sync: "always",
		faults: []fault{restartAllWithOldDirectory}, workloads: onlyPipelines, clients: 2, faultCount: 1,
	},
	{
		Name: "old-directory-beside-power-loss", Nodes: []int{5}, ReplicationFactor: 2, Sync: "everysec",
		MayLoseData: true, faults: []fault{restoreOldDirectoryBesidePowerLoss}, workloads: onlyPipelines, clients: 2,
		faultCount: 1,
	},
	{
		Name: "power-loss-beside-crash", Nodes: []int{5}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{cutPowerAndCrashReplica}, clients: 4, faultCount: 1,
	},
	{
		Name: "reboot-among-crashes", Nodes: []int{3, 4}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{crashAllAndRebootOne}, clients: 6, faultCount: 1,
	},
	{
		Name: "empty-node-returns-first", Nodes: []int{4, 5}, ReplicationFactor: 2, Sync: "everysec",
		oneEphemeral: true, faults: []fault{restartEmptyNodeFirst}, workloads: onlyPipelines, clients: 2, faultCount: 1,
	},
	{
		Name: "replica-never-returns", Nodes: []int{2}, Witnesses: 1, ReplicationFactor: 2, Sync: "always",
		restoresOldCopy: true, faults: []fault{withShortWait(resumeWithoutReplica)}, workloads: onlyPipelines,
		clients: 2, faultCount: 1,
	},
	{
		// With more nodes, the promoted node's link to the other replica can be newer than the recovery point.
		Name: "disk-lost-after-failover", Nodes: []int{3}, ReplicationFactor: 3, Sync: "everysec",
		faults: []fault{losePromotedDiskInBlackout}, faultCount: 1,
	},
	{
		Name: "blackouts-after-moves", Nodes: []int{3}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{blackoutAfterMoves},
	},
	{
		Name: "power-loss-after-switchovers", Nodes: []int{3}, ReplicationFactor: 3, Sync: "always", faultCount: 2,
		faults: []fault{powerLossAfterSwitchovers, withCheckpoints(powerLossAfterSwitchovers)},
	},
	{
		Name: "power-loss-after-failovers", Nodes: []int{3, 4}, ReplicationFactor: 2, Sync: "always", faultCount: 2,
		faults: []fault{powerLossAfterFailover, withCheckpoints(powerLossAfterFailover)},
	},
	{
		Name: "power-loss-after-failed-switchovers", Nodes: []int{3}, ReplicationFactor: 3, Sync: "always",
		faults: []fault{powerLossAfterTargetFails}, faultCount: 2,
	},
	{
		Name: "power-loss-during-checkpoints", Nodes: []int{3}, ReplicationFactor: 2, Sync: "always",
		faults: []fault{withCheckpoints(powerLossAll), withCheckpoints(anyOf(gracefulRestart, crashDuringMove))},
	},
	{
		Name: "checkpoints-during-arrivals", Nodes: []int{3, 4}, ReplicationFactor: 2, Sync: "everysec", faultCount: 1,
		moveTimePerByte: arrivalTimePerByte,
		faults: []fault{
			afterArrivals(crashNode), afterArrivals(powerLossOnNode), afterArrivals(crashCluster),
			afterArrivals(blackOutCluster),
		},
	},
	{
		Name: "checkpoints-during-unreplicated-arrivals", Nodes: []int{3}, ReplicationFactor: 1, Sync: "always",
		faults: []fault{afterArrivals(crashNode)}, faultCount: 1, moveTimePerByte: arrivalTimePerByte,
	},
	{
		Name: "disk-lost-in-power-loss", Nodes: []int{3}, ReplicationFactor: 2, Sync: "always", faultCount: 1,
		faults: []fault{loseDiskInBlackout, withCheckpoints(loseDiskInBlackout)},
	},
	{
		Name: "disk-lost-in-blackout", Nodes: []int{3}, ReplicationFactor: 2, Sync: "everysec", faultCount: 1,
		faults: []fault{loseDiskInBlackout, withCheckpoints(loseDiskInBlackout)},
	},
	{
		Name: "restarts-during-checkpoints", Nodes: []int{3}, ReplicationFactor: 2, Sync: "everysec", faultCount: 1,
		faults: []fault{restartDuringCheckpoints},
	},
	{
		Name: "lost-shards", Nodes: []int{3, 4}, ReplicationFactor: 1, MayLoseData: true,
		faults: []fault{crashOne, onSlowLinks(crashOne), moveShards},
	},
	{
		Name: "lost-quorum", Nodes: []int{3}, ReplicationFactor: 3, Sync: "always", MayLoseData: true,
		faults: []fault{loseQuorum, crashOne},
	},
	{
		Name: "partial-power-loss", Nodes: []int{3}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{powerLossOne, onSlowLinks(powerLossOne)},
	},
	{Name: "failover-times", Nodes: []int{3}, ReplicationFactor: 2, Sync: "everysec", faults: []fault{timeFailover}},
	{
		Name: "replaced-primaries", Nodes: []int{3}, ReplicationFactor: 2,
		faults: []fault{readFromReplacedPrimary}, clients: 2, faultCount: 1,
	},
	{
		Name: "replaced-functions", Nodes: []int{3}, ReplicationFactor: 2,
		faults: []fault{replaceFunctionAfterFailover}, faultCount: 1,
	},
	{Name: "failovers-in-turn", Nodes: []int{3}, ReplicationFactor: 2, faults: []fault{failOverInTurn}, faultCount: 2},
	{
		Name: "dead-candidate", Nodes: []int{5}, ReplicationFactor: 2,
		faults: []fault{crashReplicaDuringProbe}, clients: 2, faultCount: 1,
	},
	{
		Name: "bad-disk", Nodes: []int{3}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{oneBadDisk}, refusals: []string{"MISCONF"}, faultCount: 1,
	},
	{
		Name: "bad-disk-during-handoff", Nodes: []int{3}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{diskFailsDuringHandoff}, refusals: []string{"MISCONF"}, faultCount: 1,
	},
	{
		Name: "full-disks", Nodes: []int{3}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{fillAllDisks}, refusals: []string{"MISCONF"}, faultCount: 1,
	},
	{
		Name: "blocked-port", Nodes: []int{3, 4}, ReplicationFactor: 2,
		faults: []fault{firewallOne}, clients: 2, faultCount: 1,
	},
	{
		Name: "blocked-links", Nodes: []int{3, 4}, ReplicationFactor: 2,
		faults: []fault{firewallWithoutCulprit}, clients: 2, faultCount: 1,
	},
	{
		Name: "blocked-port-and-crash", Nodes: []int{5}, ReplicationFactor: 2, Sync: "always",
		faults: []fault{firewallAndCrashReplica}, clients: 2, faultCount: 1,
	},
	{Name: "failed-link", Nodes: []int{3}, ReplicationFactor: 2, faults: []fault{failLinkForLong}, faultCount: 1},
	{Name: "one-way-node", Nodes: []int{3}, ReplicationFactor: 2, faults: []fault{isolateOneWayForLong}, faultCount: 1},
	{
		Name: "failed-link-unreplicated", Nodes: []int{3, 4}, ReplicationFactor: 1,
		faults: []fault{failLinkForLong}, faultCount: 1,
	},
	{
		Name: "failed-links-in-turn", Nodes: []int{3}, ReplicationFactor: 1,
		faults: []fault{failLinksInTurn}, clients: 2, faultCount: 1,
	},
	{
		Name: "failed-link-and-shutdown", Nodes: []int{3}, ReplicationFactor: 1,
		faults: []fault{leaveAcrossFailedLink}, clients: 4, faultCount: 1,
	},
	{
		Name: "late-writes", Nodes: []int{3}, ReplicationFactor: 2,
		faults: []fault{resetBehindStall}, clients: 2, faultCount: 1,
	},
	{
		Name: "late-writes-behind-firewall", Nodes: []int{3}, ReplicationFactor: 2,
		faults: []fault{refuseBehindStall}, clients: 2, faultCount: 1,
	},
	{Name: "stalls", Nodes: []int{3}, ReplicationFactor: 2, faults: []fault{stallOne, onSlowLinks(stallOne)}},
	{Name: "read-across-stall", Nodes: []int{3}, ReplicationFactor: 1, faults: []fault{readAcrossStall}, faultCount: 1},
	{
		Name: "staggered-crashes", Nodes: []int{3}, ReplicationFactor: 2, Sync: "always",
		faults: []fault{crashAllInTurn}, faultCount: 2,
	},
	{
		Name: "staggered-shutdowns", Nodes: []int{3}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{terminateAll}, faultCount: 2,
	},
	{
		Name: "shutdown-without-quorum", Nodes: []int{5}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{loseQuorumDuringShutdown}, clients: 2, faultCount: 1,
	},
	{
		Name: "splits", Nodes: []int{1, 3, 4}, ReplicationFactor: 2, staysHealthy: true, allShards: true,
		faults: []fault{splitShards, splitBehindStall}, clients: 16, faultCount: 2,
	},
	{
		Name: "automatic-splits", Nodes: []int{3}, ReplicationFactor: 2, Sync: "everysec", autoSplit: true,
		faults: []fault{growAndCrash}, faultCount: 2,
	},
	{Name: "splits-and-crashes", Nodes: []int{3, 4}, ReplicationFactor: 2, faults: crashesInSplits, allShards: true},
	{Name: "splits-factor-3", Nodes: []int{3, 4}, ReplicationFactor: 3, faults: crashesInSplits},
	{
		Name: "splits-on-disk", Nodes: []int{3}, ReplicationFactor: 2, Sync: "always",
		faults: allCrashesInSplits, allShards: true,
	},
	{Name: "splits-unreplicated", Nodes: []int{3}, ReplicationFactor: 1, Sync: "always", faults: allCrashesInSplits},
	{
		Name: "splits-on-one-node", Nodes: []int{1}, ReplicationFactor: 2, Sync: "everysec", allShards: true,
		faults: []fault{crashSourceOfSplit, afterCheckpoint(crashSourceOfSplit), splitAnd(addNode)},
	},
	{
		Name: "splits-during-recovery", Nodes: []int{3, 4}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{splitThroughout(anyOf(oneAtOnce...)), splitThroughout(failOverInTurn)}, faultCount: 2,
	},
	{
		Name: "splits-after-switchovers", Nodes: []int{2}, Witnesses: 1, ReplicationFactor: 2, Sync: "always",
		faults: []fault{splitBeforeCheckpoint}, faultCount: 1,
	},
	{
		Name: "splits-after-aborts", Nodes: []int{3, 4}, ReplicationFactor: 2, Sync: "always",
		faults: []fault{reuseChildNumber}, faultCount: 1,
	},
	{
		Name: "splits-in-doubt", Nodes: []int{3, 4}, ReplicationFactor: 1, Sync: "always",
		faults: []fault{splitWhileInDoubt}, clients: 24, faultCount: 1,
	},
	{
		Name: "splits-before-switchovers", Nodes: []int{3}, ReplicationFactor: 3,
		faults: []fault{moveHalvesBehindStall}, faultCount: 2,
	},
	{
		Name: "splits-and-shutdowns", Nodes: []int{3}, ReplicationFactor: 2, Sync: "always",
		faults: []fault{terminateTargetOfSplit}, faultCount: 2,
	},
	{
		Name: "splits-and-checkpoints", Nodes: []int{3, 4}, ReplicationFactor: 2, Sync: "always",
		faults: []fault{splitDuringCheckpoints(terminateAll), splitDuringCheckpoints(crashAll)}, faultCount: 2,
	},
	{
		Name: "splits-and-blackouts", Nodes: []int{3}, ReplicationFactor: 2, Sync: "everysec", MayLoseLogTails: true,
		faults: []fault{blackoutDuringSplit}, faultCount: 1,
	},
	// A node without replicas returns from a partition with prepared transactions. WATCH also fails here for long
	// enough to show whether the next EXEC commits unguarded.
	{
		Name: "key-patterns", Nodes: []int{3, 4}, ReplicationFactor: 2, Sync: "everysec", keyPatterns: groupedKeys,
		faults: append([]fault{crashAll, afterCheckpoint(crashAll), blackout}, oneAtOnce...),
	},
	{
		Name: "key-pattern-changes", Nodes: []int{3}, ReplicationFactor: 2, staysHealthy: true, faultCount: 2,
		faults: []fault{changePatternAnd(stallCatalogWatcher), changePatternAnd(moveShards)},
	},
	{
		Name: "key-pattern-changes-and-crashes", Nodes: []int{3}, ReplicationFactor: 2, Sync: "always", faultCount: 2,
		faults: []fault{changePatternAnd(anyOf(crashOne, crashAll, gracefulRestart, isolate, pause))},
	},
	{
		Name: "blackout-after-key-pattern", Nodes: []int{3}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{blackoutAfterPatternChange}, workloads: onlyPipelines, clients: 2, faultCount: 1,
	},
	{
		Name: "policy-changed-while-down", Nodes: []int{3}, ReplicationFactor: 1, Sync: "everysec",
		MayLoseLogTails: true, faults: []fault{changePolicyWhileDown}, workloads: onlyPipelines, clients: 2,
		faultCount: 1,
	},
	{
		Name: "old-directory-reported", Nodes: []int{3}, ReplicationFactor: 1, Sync: "always", restoresOldCopy: true,
		faults: []fault{expectOldDirectoryReported}, workloads: onlyPipelines, clients: 2, faultCount: 1,
	},
	{
		Name: "old-directory-alone", Nodes: []int{3, 4}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{restartOneWithOldDirectory}, workloads: onlyPipelines, clients: 2, faultCount: 1,
	},
	{
		Name: "old-directory-unreplicated", Nodes: []int{2, 3}, ReplicationFactor: 1, Sync: "everysec",
		restoresOldCopy: true, faults: []fault{restartOneWithOldDirectory}, workloads: onlyPipelines, clients: 2,
		faultCount: 1,
	},
	{
		Name: "zone-outage", Nodes: []int{5}, ReplicationFactor: 2, Sync: "everysec",
		zones: []string{"a", "a", "a", "b", "c"}, faults: []fault{loseFirstZone}, workloads: onlyPipelines, clients: 2,
		faultCount: 1,
	},
	{
		Name: "small-node", Nodes: []int{3}, ReplicationFactor: 2, maxMemory: []string{"16mb", "200mb", "200mb"},
		faults: []fault{fillUnequalNodes}, workloads: onlyPipelines, clients: 2, faultCount: 1,
	},
	{
		Name: "drained-nodes-stop", Nodes: []int{8}, ReplicationFactor: 2,
		zones:  []string{"a", "b", "c", "a", "b", "c", "a", "b"},
		faults: []fault{stopDrainedNodes}, workloads: onlyPipelines, clients: 2, faultCount: 1,
	},
	{
		Name: "restart-in-place", Nodes: []int{4, 5}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{restartInPlace}, workloads: onlyPipelines, clients: 2, faultCount: 1,
	},
	{
		Name: "full-coverage", Nodes: []int{5}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{loseFullCoverage}, clients: 4, faultCount: 1,
		workloads: history.DefaultWorkloads(), // The scripts of the others catch the refusal with redis.pcall.
	},
	{
		Name: "safe-shutdown", Nodes: []int{3}, ReplicationFactor: 1, faults: []fault{terminateSafelyWithoutQuorum},
		workloads: onlyPipelines, clients: 2, faultCount: 1,
	},
	{Name: "partitions-in-turn", Nodes: []int{3}, ReplicationFactor: 1, faults: []fault{isolateInTurn}},
	// A coordinator crashes while its participants are prepared.
	{Name: "coordinator-crashes", Nodes: []int{3}, ReplicationFactor: 2, faults: []fault{crashWithVotesInFlight}},
	// The remaining scenarios aim at the rules of the commit protocol. They have many clients, because a fault must
	// strike a transaction within a window of a few milliseconds.
	//
	// A node dies with records that its replica lacks, so no message may have revealed them.
	{
		Name: "uncommitted-tails", Nodes: []int{3, 4}, ReplicationFactor: 2,
		faults: []fault{crashBehindFailedLink}, clients: 24, faultCount: 2,
	},
	// A home loses its decisions while its participants disagree about them, so it has to run a sweep. There is only
	// one fault, because each loss leaves fewer keys to check.
	{
		Name: "lost-homes", Nodes: []int{4}, ReplicationFactor: 1, MayLoseData: true,
		faults: []fault{crashBehindFailedLink, crashBehindFailedLink, crashAfterIsolation}, clients: 48, faultCount: 1,
	},
	// Shards with prepared transactions move to another node before the transactions' home returns.
	{
		Name: "in-doubt", Nodes: []int{5}, ReplicationFactor: 1, Sync: "always",
		faults: []fault{changeWhileInDoubt}, clients: 24, faultCount: 1,
	},
	// A remote home is asked to decide a transaction that it has just aborted.
	{
		Name: "crashed-lock-holder", Nodes: []int{3}, ReplicationFactor: 2,
		workloads: []history.Workload{history.ListAppend},
		faults:    []fault{crashLockHolder}, clients: 2, faultCount: 1,
	},
	{
		Name: "late-decisions", Nodes: []int{2}, Witnesses: 1, ReplicationFactor: 2,
		faults: []fault{delayWitness}, clients: 24, faultCount: 1,
	},
}
