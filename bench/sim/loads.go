package sim

import "time"

// hashTag puts all keys that start with it in one slot.
const hashTag = "{hot}"

// Loads lists all loads. The limits leave a margin for the variation between seeds. Tighten them when a change makes a
// load faster, so that they guard the gain.
var Loads = []*Load{
	{Name: "incr", app: plainIncrements, minRate: 30000},

	// All keys are on one node.
	{Name: "tagged-script-declared", app: declaredKeys, tag: hashTag, minRate: 30000},
	{Name: "tagged-script-computed", app: computedKeys, tag: hashTag, minRate: 30000},
	{Name: "tagged-script-after-watch", app: afterWatch, tag: hashTag, minRate: 30000},
	{Name: "tagged-script-time", app: scriptWithTime, tag: hashTag, minRate: 30000},
	{Name: "tagged-script-publish", app: publishingScript, tag: hashTag, minRate: 30000},
	{Name: "tagged-script-no-keys", app: noDeclaredKeys, tag: hashTag, minRate: 30000},
	{Name: "tagged-multi", app: multiIncrements, tag: hashTag, minRate: 30000},
	{Name: "tagged-multi-publish-pipelined", app: pipelinedPublishers, tag: hashTag, maxP99: 5 * time.Millisecond},
	{Name: "tagged-watch", app: watchedIncrements, tag: hashTag, minRate: 13000},
	{Name: "tagged-sidekiq", app: busyWorkers, tag: hashTag, minRate: 7500},
	{Name: "tagged-many-workers", app: manyWorkers, tag: hashTag, minRate: 5000},
	{Name: "tagged-idle-workers", app: idleWorkers, tag: hashTag, minRate: 200, maxP99: 10 * time.Millisecond},
	{Name: "tagged-blmove", app: busyMovers, tag: hashTag, minRate: 7500},
	{Name: "tagged-blmove-many-workers", app: manyMovers, tag: hashTag, minRate: 5000},
	{Name: "tagged-jobs", app: scriptedQueue, tag: hashTag, minRate: 12000},
	{Name: "tagged-jobs-factor-3", app: scriptedQueue, tag: hashTag, factor: 3, minRate: 12700},
	{Name: "tagged-jobs-4-loops", app: scriptedQueue, tag: hashTag, loops: 4, minRate: 12000},

	// Calls that share a key publish in the order of their commits.
	{Name: "ordered-script-1-node", app: publishFromScript, nodes: 1, minRate: 80000},
	{Name: "ordered-script-1-node-4-loops", app: publishFromScript, nodes: 1, loops: 4, RealTime: true},
	{Name: "ordered-script-3-nodes", app: publishFromScript, minRate: 16000},
	{Name: "ordered-script-3-nodes-4-loops", app: publishFromScript, loops: 4, minRate: 16000},
	{Name: "ordered-multi-1-node", app: publishFromMulti, nodes: 1, minRate: 80000},
	{Name: "ordered-multi-1-node-4-loops", app: publishFromMulti, nodes: 1, loops: 4, RealTime: true},
	{Name: "ordered-multi-3-nodes", app: publishFromMulti, minRate: 16000},
	{Name: "ordered-multi-3-nodes-4-loops", app: publishFromMulti, loops: 4, minRate: 16000},

	// The keys have no hash tag, but all shards are on one node. The rates are at least 90 % of those with a hash tag.
	{Name: "dense-script-declared", app: declaredKeys, placement: "dense", minRate: 30700},
	{Name: "dense-script-computed", app: computedKeys, placement: "dense", minRate: 30700},
	{Name: "dense-script-time", app: scriptWithTime, placement: "dense", minRate: 30700},
	{Name: "dense-script-publish", app: publishingScript, placement: "dense", minRate: 30700},
	{Name: "dense-script-no-keys", app: noDeclaredKeys, placement: "dense", minRate: 30700},
	{Name: "dense-multi", app: multiIncrements, placement: "dense", minRate: 30700},
	{Name: "dense-watch", app: watchedIncrements, placement: "dense", minRate: 13400},
	{Name: "dense-sidekiq", app: busyWorkers, placement: "dense", minRate: 7900},
	{Name: "dense-blmove", app: busyMovers, placement: "dense", minRate: 7900},
	{Name: "dense-jobs", app: scriptedQueue, placement: "dense", minRate: 13000},
	{Name: "dense-crash", app: scriptedQueue, placement: "dense", after: crashHub, minRate: 13000},
	{Name: "dense-drain", app: scriptedQueue, placement: "dense", after: drainHub, minRate: 13000},
	{Name: "dense-restart", app: scriptedQueue, placement: "dense", after: restartHub, minRate: 13000},
	{Name: "dense-crash-factor-3", app: scriptedQueue, placement: "dense", factor: 3, after: crashHub, minRate: 12700},
	{Name: "dense-drain-factor-3", app: scriptedQueue, placement: "dense", factor: 3, after: drainHub, minRate: 12700},
	{Name: "dense-restart-factor-3", app: scriptedQueue, placement: "dense", factor: 3, after: restartHub,
		minRate: 12700},

	// With the default settings, a contended cluster reaches the same rates within gatherTime.
	{Name: "auto-script-no-keys", app: noDeclaredKeys, placement: "auto", minRate: 30700},
	{Name: "auto-multi", app: multiIncrements, placement: "auto", minRate: 30700},
	{Name: "auto-sidekiq", app: busyWorkers, placement: "auto", minRate: 7900},
	{Name: "auto-blmove", app: busyMovers, placement: "auto", minRate: 7900},
	{Name: "auto-jobs", app: scriptedQueue, placement: "auto", minRate: 13000},
	{Name: "auto-lone-loop", app: loneLoop, placement: "auto", minRate: 500},
	{Name: "auto-bulk-producer", app: bulkProducer, placement: "auto", minRate: 500},
	{Name: "auto-cache", app: cache, placement: "auto", staysSparse: true},
	{Name: "auto-allkeys", app: evictingAllKeys(busyMovers), placement: "auto", staysSparse: true},

	// The keys are spread over the nodes.
	{Name: "spread-script-declared", app: declaredKeys, minRate: 8000},
	{Name: "spread-script-computed", app: computedKeys, minRate: 8000},
	{Name: "spread-script-time", app: scriptWithTime, minRate: 8000},
	{Name: "spread-script-no-keys", app: noDeclaredKeys, minRate: 8000},
	{Name: "spread-multi", app: multiIncrements, minRate: 10000},
	{Name: "spread-multi-after-stall", app: afterStall, minRate: 10000},
	{Name: "spread-transfers", app: transfers(2), minRate: 4000},
	{Name: "spread-transfers-no-keys", app: transfers(0), minRate: 3000},
	{Name: "spread-script-publish", app: publishingScript, minRate: 8000},
	{Name: "spread-script-4-loops", app: computedKeys, loops: 4, minRate: 2000},
	{Name: "spread-beside-hot-key", app: besideHotKey, minRate: 900, maxP99: 6 * time.Millisecond},
	{Name: "spread-beside-loop", app: besideLoop, minRate: 12000, maxP99: 2 * time.Millisecond},
	{Name: "spread-watch", app: watchedIncrements, minRate: 11000},
	{Name: "spread-sidekiq", app: busyWorkers, minRate: 115},
	{Name: "spread-blmove", app: busyMovers, minRate: 135},
	{Name: "spread-jobs-4-loops", app: scriptedQueue, loops: 4, minRate: 500},
	{Name: "spread-script-16-loops", app: declaredKeys, loops: 16, minRate: 1000},
	{Name: "spread-mixed-clients", app: mixedClients, minRate: 4000},
	{Name: "spread-jobs", app: scriptedQueue, minRate: 1500},
	{Name: "spread-script-after-one-node", app: afterOneNode, minRate: 8000, maxP99: 25 * time.Millisecond},
}
