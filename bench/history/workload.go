package history

import (
	"context"
	"maps"
	"slices"
)

// A Workload is a family of operations on keys of its own.
type Workload string

// The workloads.
const (
	// ListAppend appends to lists and reads them, in single commands, transactions, scripts and pipelines. Some of
	// the transactions and scripts also call TIME.
	ListAppend Workload = "list-append"
	// ArrayAppend is like ListAppend, but inserts into arrays.
	ArrayAppend Workload = "array-append"
	// HotList is like ListAppend, but nearly all of its calls also use one key, and few of them are pipelined.
	HotList Workload = "hot-list"
	// Pipelines appends to arrays and lists and reads them, in deep pipelines of commands, transactions and scripts.
	Pipelines Workload = "pipelines"
	// Registers overwrites groups of strings with MSET and reads them with MGET.
	Registers Workload = "registers"
	// ExpiringFields is like Registers with the expiries of hash fields, while other fields of those hashes expire.
	ExpiringFields Workload = "expiring-fields"
	// Expiry writes groups of keys and of hash fields that expire within 200 ms, and reads them as they expire.
	Expiry Workload = "expiry"
	// VectorSets is like Registers with the attributes of an element, while other elements come and go.
	VectorSets Workload = "vector-sets"
	// Transfers moves money between accounts under WATCH, and audits the total.
	Transfers Workload = "transfers"
	// WriteSkew reads one key of a pair and writes the other, in transactions, in scripts and under WATCH.
	WriteSkew Workload = "write-skew"
	// Counters increments counters in scripts and functions.
	Counters Workload = "counters"
	// FailingScripts runs scripts that fail halfway, which must keep exactly the writes before the failure.
	FailingScripts Workload = "failing-scripts"
	// Queues pushes unique elements and takes them with BLMOVE, each time to a new list.
	Queues Workload = "queues"
	// Pops pushes unique elements and takes them with BLPOP.
	Pops Workload = "pops"
	// Ring circulates a fixed set of tokens among lists with BLMOVE, so that one move wakes the next.
	Ring Workload = "ring"
	// ConsumerGroups adds entries to streams, reads them in a consumer group and acknowledges most of them.
	ConsumerGroups Workload = "consumer-groups"
	// PubSub publishes unique messages on a channel that has a subscriber at every node.
	PubSub Workload = "pubsub"
	// AllShards runs FLUSHDB, SWAPDB, KEYS, DBSIZE and SCAN in databases 1 to 3, whose contents it replaces.
	AllShards Workload = "all-shards"
	// Documents is like ListAppend with an array in each of several JSON documents, of which one is larger than 64 KiB.
	Documents Workload = "documents"
	// JSONRegisters is like Registers with JSON.MSET and JSON.MGET. Some of the writes fail, and must change nothing.
	JSONRegisters Workload = "json-registers"
	// Sketches uses the five probabilistic types as exact counters, and increments some of them by merging.
	Sketches Workload = "sketches"
	// SeriesRegisters is like Registers with TS.MADD, TS.MGET and TS.MRANGE. A rule writes one register of each group.
	SeriesRegisters Workload = "series-registers"
	// Labels renames, relabels and replaces time series, which queries by label must always find exactly once.
	Labels Workload = "labels"
	// Search changes and renames indexed hashes, which FT.SEARCH and FT.AGGREGATE must see at one snapshot. It has the
	// restrictions of SeriesWorkloads, and does not run on Redis, because it needs transactions that are rolled back.
	Search Workload = "search"
)

// ModuleKeyPrefix is the prefix of every key that ModuleWorkloads and SeriesWorkloads create, and of the
// documents of Search.
const ModuleKeyPrefix = "module-"

// A generator produces the operations of a workload.
type generator struct {
	// setUp returns an idempotent request that creates the initial data. It is nil if there is none.
	setUp func(*session) request
	// turn performs a few operations on a connected session.
	turn func(context.Context, *session)
	// audit returns commands that read the whole state. If it is nil, the state consists of the keys that were written.
	audit func(*session) []request
	// read, if not nil, replaces finalRead for the keys that were written.
	read func(key string) request
}

var workloads = map[Workload]generator{
	ListAppend:     {turn: plainLists.turn},
	ArrayAppend:    {turn: arrayLists.turn, read: readArray},
	HotList:        {turn: hotListTurn},
	Pipelines:      {turn: pipelinesTurn, read: readJobOrQueue},
	Registers:      {turn: registersTurn},
	ExpiringFields: {turn: expiringFieldsTurn, audit: auditExpiries},
	Expiry:         {turn: expiryTurn, read: readExpiring},
	VectorSets:     {turn: vectorSetsTurn, audit: auditVectorSets},
	Transfers:      {turn: transfersTurn, audit: auditLedgers},
	WriteSkew:      {turn: writeSkewTurn},
	Counters:       {turn: countersTurn, setUp: loadCounterLibrary},
	FailingScripts: {turn: failingScriptsTurn, setUp: createSeenStreams},
	Queues:         {turn: queuesTurn},
	Pops:           {turn: popsTurn, read: readContents},
	Ring:           {turn: ringTurn, setUp: createRing, audit: auditRing},
	ConsumerGroups: {turn: consumerGroupsTurn, setUp: createGroups, audit: auditGroups},
	PubSub:         {turn: publishTurn},
	AllShards:      {turn: allShardsTurn, setUp: createGenerations, audit: auditGenerations},
	Documents:      {turn: documentsTurn, read: readDocument},
	JSONRegisters:  {turn: jsonRegistersTurn, read: readJSONValue},
	Sketches:       {turn: sketchesTurn, read: readSketch},

	SeriesRegisters: {turn: seriesRegistersTurn, setUp: createSeriesRegisters, audit: auditSeriesRegisters},
	Labels:          {turn: labelsTurn, setUp: createRoles, audit: auditRoles},
	Search:          {turn: searchTurn, setUp: createSearchIndex, audit: auditSearch},
}

// ModuleWorkloads returns the workloads for which redis-server needs RedisJSON and RedisBloom.
func ModuleWorkloads() []Workload { return []Workload{Documents, JSONRegisters, Sketches} }

// SeriesWorkloads returns the workloads for which redis-server needs RedisTimeSeries. Like AllShards, they stop a
// client whenever any shard is unavailable. They do not support CheckOptions.Lost.
func SeriesWorkloads() []Workload { return []Workload{Labels, SeriesRegisters} }

// CoreWorkloads returns every workload that needs no module, in alphabetical order.
func CoreWorkloads() []Workload {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(workloads)), func(w Workload) bool {
		return slices.Contains(ModuleWorkloads(), w) || slices.Contains(SeriesWorkloads(), w) || w == Search
	})
}

// DefaultWorkloads is CoreWorkloads without AllShards, whose commands stop a client whenever any shard is unavailable.
// Few other operations would then run during a fault. It also omits HotList, which needs many clients to itself.
func DefaultWorkloads() []Workload {
	return slices.DeleteFunc(CoreWorkloads(), func(w Workload) bool { return w == AllShards || w == HotList })
}
