package workload

import (
	"slices"
	"strconv"
)

// commandWorkloads returns the workloads that each measure one less common command, in the form in which it costs most
// relative to Redis. Neither "all" nor "types" includes them. If filled is false, the large values are left empty.
func commandWorkloads(shape Shape, filled bool) []Workload {
	return slices.Concat(fixedCostWorkloads(shape), computingWorkloads(shape, filled), largeStringWorkloads())
}

// fixedCostWorkloads returns commands that do so little work that they show the fixed cost of a command.
func fixedCostWorkloads(shape Shape) []Workload {
	const elements = 10
	value := shape.Value()
	key := func(name string) string { return name + ":" + SamePlaceholder }
	list := func(name string) []string {
		return buildCommand("RPUSH", key(name), elements, func(int) []string { return []string{value} })
	}
	set := func(name string, from int) []string {
		return withElements("SADD", key(name), elements, from, plainMember)
	}
	hash := prefillCollections(buildCommand("HSET", key("record"), elements, func(i int) []string {
		return []string{memberName(i), strconv.Itoa(i)}
	}))
	newKey := "new:" + KeyPlaceholder + KeyPlaceholder
	all := []Workload{
		{Name: "RPOPLPUSH", Description: "move one element in each direction between two lists", MustHit: true,
			Request: [][]string{{"RPOPLPUSH", key("todo"), key("done")}, {"RPOPLPUSH", key("done"), key("todo")}},
			Prefill: prefillCollections([]string{"DEL", key("todo"), key("done")}, list("todo"), list("done"))},
		{Name: "SMOVE", Description: "move a member to another set and back",
			Request: [][]string{
				{"SMOVE", key("here"), key("there"), memberName(0)},
				{"SMOVE", key("there"), key("here"), memberName(0)},
			},
			Prefill: prefillCollections(set("here", 0), set("there", elements))},
		{Name: "MSETNX", Description: "create 2 keys", Request: singleCommand("MSETNX", newKey, value, newKey, value)},
		{Name: "SINTER-SMALL", Description: "intersect two sets of 10 members",
			Request: singleCommand("SINTER", key("left"), key("right")),
			Prefill: prefillCollections(set("left", 0), set("right", elements/2))},
		{Name: "XREADGROUP-EMPTY", Description: "poll a stream that has no new entries", Key: key("idle"),
			Request: singleCommand("XREADGROUP", "GROUP", "g", "c", "COUNT", "10", "STREAMS", key("idle"), ">"),
			Prefill: prefillCollections(
				append(streamEntries(key("idle"), value), []string{"XGROUP", "CREATE", key("idle"), "g", "$"})...)},
		{Name: "DUMP", Description: "serialize a hash of 10 fields", Request: singleCommand("DUMP", key("record")),
			Key: key("record"), MustHit: true, Prefill: hash},
		{Name: "COPY", Description: "copy a hash of 10 fields",
			Request: singleCommand("COPY", key("record"), key("copy"), "REPLACE"), Prefill: hash},
		{Name: "RANDOMKEY", Description: "pick a random key", Request: singleCommand("RANDOMKEY"), Prefill: hash},
		{Name: "INFO", Description: "read the default sections", Request: singleCommand("INFO")},
	}
	for i := range all {
		if all[i].Prefill != nil {
			all[i].Draws = SameSpace
		}
	}
	return all
}

// computingWorkloads returns commands whose cost is that of an algorithm. Each uses a fixed set of keys.
func computingWorkloads(shape Shape, filled bool) []Workload {
	var n, large, bitmapBytes int
	if filled {
		n, large, bitmapBytes = 1000, 10_000, 1<<20
	}
	text := func(size int, seed uint64) string { return Shape{ValueSize: size, Seed: shape.Seed + seed}.Value() }
	sketches := prefillOnce(withElements("PFADD", "sketch:a", 2*large, 0, plainMember),
		withElements("PFADD", "sketch:b", 2*large, large, plainMember))
	return []Workload{
		{Name: "PFMERGE", Description: "merge two dense HyperLogLogs into a third",
			Request: singleCommand("PFMERGE", "sketch:both", "sketch:a", "sketch:b"), Prefill: sketches},
		{Name: "PFCOUNT", Description: "count the union of two dense HyperLogLogs",
			Request: singleCommand("PFCOUNT", "sketch:a", "sketch:b"), Prefill: sketches},
		{Name: "LCS", Slow: true, Description: "compare two strings of 1,000 bytes",
			Request: singleCommand("LCS", "line:a", "line:b"),
			Prefill: prefillOnce([]string{"SET", "line:a", text(n, 0)}, []string{"SET", "line:b", text(n, 1)})},
		{Name: "BITCOUNT", Description: "count the bits of 1 MB", Request: singleCommand("BITCOUNT", "bits:dense"),
			Prefill: prefillOnce([]string{"SET", "bits:dense", text(bitmapBytes, 0)})},
		{Name: "BITPOS", Description: "find a bit after 1 MB of zeros",
			Request: singleCommand("BITPOS", "bits:last", "1"),
			Prefill: prefillOnce([]string{"SET", "bits:last", string(make([]byte, bitmapBytes)) + "1"})},
		{Name: "GEOSEARCH-COUNT", Description: "find the nearest 10 of 1,000 locations",
			Request: singleCommand("GEOSEARCH", "towns", "FROMLONLAT", "13.4", "52.5", "BYRADIUS", "200", "km",
				"ASC", "COUNT", "10"),
			Prefill: prefillOnce(buildCommand("GEOADD", "towns", n, geoMember(shape.Seed)))},
		{Name: "SINTERCARD", Slow: true, Description: "count the intersection of two sets of 10,000 members",
			Request: singleCommand("SINTERCARD", "2", "set:a", "set:b"),
			Prefill: prefillOnce(withElements("SADD", "set:a", large, 0, plainMember),
				withElements("SADD", "set:b", large, large/2, plainMember))},
		{Name: "ZINTERSTORE", Slow: true, Description: "intersect two sorted sets of 10,000 members",
			Request: singleCommand("ZINTERSTORE", "zset:common", "2", "zset:a", "zset:b"),
			Prefill: prefillOnce(withElements("ZADD", "zset:a", large, 0, scoredMember),
				withElements("ZADD", "zset:b", large, large/2, scoredMember))},
		{Name: "AROP", Description: "sum an array of 1,000 integers; needs Redis 8.8",
			Request: singleCommand("AROP", "samples", "0", "999", "SUM"), MustHit: true,
			Prefill: prefillOnce(buildCommand("ARMSET", "samples", n, func(i int) []string {
				return []string{strconv.Itoa(i), strconv.Itoa(i * i % 9973)}
			}))},
	}
}

// largeStringWorkloads returns commands on strings of 70 MB, which the server builds itself.
func largeStringWorkloads() []Workload {
	fill := func(key string) []string { return []string{"SETRANGE", key, strconv.Itoa(70_000_000 - 1), "x"} }
	return []Workload{
		{Name: "RENAME-LARGE", Slow: true, Description: "rename a string of 70 MB, and rename it back",
			Request: [][]string{{"RENAME", "blob:a", "blob:b"}, {"RENAME", "blob:b", "blob:a"}},
			Prefill: prefillOnce(fill("blob:a"))},
		{Name: "COPY-LARGE", Slow: true, Description: "copy a string of 70 MB",
			Request: singleCommand("COPY", "blob:a", "blob:b", "REPLACE"), Prefill: prefillOnce(fill("blob:a"))},
		{Name: "BITOP-LARGE", Slow: true, Description: "XOR two strings of 70 MB",
			Request: singleCommand("BITOP", "XOR", "blob:both", "blob:a", "blob:b"),
			Prefill: prefillOnce(fill("blob:a"), fill("blob:b"))},
	}
}
