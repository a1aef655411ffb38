package workload

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
)

const (
	// rangeLength is the number of elements that the range workloads read, and readLength is the number of entries that
	// the stream workloads read.
	rangeLength, readLength = 100, 10
)

// typeWorkloads returns the per-data-type workloads, which "all" does not include. If filled is false, the large values
// are left empty, which is much faster when only the names are needed.
func typeWorkloads(shape Shape, filled bool) []Workload {
	value := shape.Value()
	key := func(name string) string { return name + ":" + SamePlaceholder }
	member := "m:" + MemberPlaceholder
	all := []Workload{
		{Name: "HGET", Description: "read one field of a 16-field hash",
			Request: singleCommand("HGET", key("fields"), member),
			MustHit: true,
			Prefill: prefillCollections(buildCommand("HSET", key("fields"), memberRange, func(i int) []string {
				return []string{memberName(i), value}
			}))},
		{Name: "RPOP", Description: "push one value and pop one",
			Request: [][]string{{"LPUSH", key("queue"), value}, {"RPOP", key("queue")}},
			Prefill: prefillCollections([]string{"LPUSH", key("queue"), value})},
		{Name: "LRANGE", Description: "read 100 elements", Request: singleCommand("LRANGE", key("list"), "0", "-1"),
			Prefill: prefillCollections(buildCommand("DEL", key("list"), 0, nil),
				buildCommand("RPUSH", key("list"), rangeLength, func(int) []string { return []string{value} }))},
		{Name: "SISMEMBER", Description: "test set membership",
			Request: singleCommand("SISMEMBER", key("members"), member),
			Prefill: prefillCollections(buildCommand("SADD", key("members"), memberRange, func(i int) []string {
				return []string{memberName(i)}
			}))},
		{Name: "ZINCRBY", Description: "increment a score",
			Request: singleCommand("ZINCRBY", key("scores"), "1", member),
			Prefill: prefillCollections(buildCommand("ZADD", key("scores"), rangeLength, scoredMember))},
		{Name: "ZRANGE", Description: "read 100 members by rank",
			Request: singleCommand("ZRANGE", key("ranks"), "0", "99"),
			Prefill: prefillCollections(buildCommand("ZADD", key("ranks"), rangeLength, scoredMember))},
		{Name: "ZRANK", Description: "find the rank of a member", Request: singleCommand("ZRANK", key("ranks"), member),
			MustHit: true,
			Prefill: prefillCollections(buildCommand("ZADD", key("ranks"), rangeLength, scoredMember))},
		{Name: "PFADD", Description: "add one element to a HyperLogLog",
			Request: singleCommand("PFADD", key("count"), "element:"+KeyPlaceholder)},
		{Name: "XADD", Description: "add one entry to a stream capped at 1,000 entries",
			Request: singleCommand("XADD", key("log"), "MAXLEN", "~", "1000", "*", "field", value)},
		{Name: "XREAD", Description: "read 10 entries",
			Request: singleCommand("XREAD", "COUNT", "10", "STREAMS", key("events"), "0"), Key: key("events"),
			Prefill: prefillCollections(streamEntries(key("events"), value)...)},
		{Name: "XREADGROUP", Description: "read and acknowledge 10 entries", Key: key("jobs"),
			Request: [][]string{
				{"XGROUP", "SETID", key("jobs"), "g", "0"},
				{"XREADGROUP", "GROUP", "g", "c", "COUNT", "10", "STREAMS", key("jobs"), ">"},
				buildCommand("XACK", key("jobs"), 1+readLength, func(i int) []string {
					if i == 0 {
						return []string{"g"}
					}
					return []string{entryID(i - 1)}
				}),
			},
			Prefill: prefillCollections(
				append(streamEntries(key("jobs"), value), []string{"XGROUP", "CREATE", key("jobs"), "g", "0"})...)},
		{Name: "GEOADD", Description: "add one location", Request: singleCommand("GEOADD", key("places"),
			"13."+KeyPlaceholder, "52."+KeyPlaceholder, "element:"+KeyPlaceholder)},
		{Name: "GEOSEARCH", Description: "search 100 locations within a radius of 50 km",
			Request: singleCommand("GEOSEARCH", key("cities"), "FROMLONLAT", "13.4", "52.5", "BYRADIUS", "50", "km"),
			Prefill: prefillCollections(buildCommand("GEOADD", key("cities"), rangeLength, geoMember(shape.Seed)))},
		{Name: "SETBIT", Description: "set one bit", Request: singleCommand("SETBIT", key("bits"), "7001", "1")},
	}
	for i := range all {
		w := &all[i]
		w.Draws = SameSpace
		if w.Key == "" {
			w.Key = w.Request[0][1]
		}
	}
	return append(all, largeValueWorkloads(shape, filled)...)
}

// largeValueWorkloads returns the workloads on large values. Each uses a fixed set of keys.
func largeValueWorkloads(shape Shape, filled bool) []Workload {
	var smallSet, largeSet, largeZset, sortedKeys, largeString int
	if filled {
		smallSet, largeSet, largeZset, sortedKeys, largeString = 1000, 100_000, 10_000, 10_000, 1<<20
	}
	value := shape.Value()
	keys := []string{"MSET"}
	for i := range sortedKeys {
		keys = append(keys, "object:"+strconv.Itoa(i), value)
	}
	text := Shape{ValueSize: largeString, Seed: shape.Seed}.Value()
	return []Workload{
		{Name: "SINTER", Description: "intersect sets of 1,000 and 100,000 members",
			Request: singleCommand("SINTER", "set:large", "set:small"),
			Prefill: prefillOnce(withElements("SADD", "set:large", largeSet, 0, plainMember),
				withElements("SADD", "set:small", smallSet, largeSet-smallSet/2, plainMember))},
		{Name: "ZUNIONSTORE", Slow: true, Description: "compute the union of two sorted sets of 10,000 members",
			Request: singleCommand("ZUNIONSTORE", "zset:both", "2", "zset:a", "zset:b"),
			Prefill: prefillOnce(withElements("ZADD", "zset:a", largeZset, 0, scoredMember),
				withElements("ZADD", "zset:b", largeZset, largeZset/2, scoredMember))},
		{Name: "SORT", Slow: true, Description: "look up 10,000 keys",
			Request: singleCommand("SORT", "numbers", "BY", "nosort", "GET", "object:*"),
			Prefill: prefillOnce([]string{"DEL", "numbers"}, keys,
				withElements("RPUSH", "numbers", sortedKeys, 0, func(i int) []string {
					return []string{strconv.Itoa(i)}
				}))},
		{Name: "BITOP", Description: "AND two 1 MB strings",
			Request: singleCommand("BITOP", "AND", "text:both", "text:a", "text:b"),
			Prefill: prefillOnce([]string{"SET", "text:a", text}, []string{"SET", "text:b", text})},
	}
}

// prefillOnce returns a prefill that sends the requests once.
func prefillOnce(requests ...[]string) *Prefill { return &Prefill{Request: requests, Over: OnceSpace} }

// prefillCollections returns a prefill that sends the requests once for every collection.
func prefillCollections(requests ...[]string) *Prefill {
	return &Prefill{Request: inTransaction(requests), Over: SameSpace, Key: requests[0][1]}
}

// inTransaction wraps several requests in a transaction, because two connections may prefill the same key concurrently.
func inTransaction(requests [][]string) [][]string {
	if len(requests) == 1 {
		return requests
	}
	return slices.Concat(singleCommand("MULTI"), requests, singleCommand("EXEC"))
}

// buildCommand returns a command on a key, followed by the arguments for n elements.
func buildCommand(command, key string, n int, element func(i int) []string) []string {
	args := []string{command, key}
	for i := range n {
		args = append(args, element(i)...)
	}
	return args
}

// withElements is like buildCommand, but the elements are numbered starting at from.
func withElements(command, key string, n, from int, element func(i int) []string) []string {
	return buildCommand(command, key, n, func(i int) []string { return element(from + i) })
}

// memberName returns the name of the i-th member, zero-padded to match an expanded MemberPlaceholder.
func memberName(i int) string { return fmt.Sprintf("m:%0*d", DigitCount, i) }

func plainMember(i int) []string { return []string{memberName(i)} }

func scoredMember(i int) []string { return []string{strconv.Itoa(i), memberName(i)} }

// geoMember returns a generator of members at random locations around Berlin.
func geoMember(seed uint64) func(i int) []string {
	rng := rand.New(rand.NewPCG(seed, 1))
	return func(i int) []string {
		return []string{
			fmt.Sprintf("%.6f", 12.4+2*rng.Float64()), fmt.Sprintf("%.6f", 51.5+2*rng.Float64()), memberName(i),
		}
	}
}

func entryID(i int) string { return strconv.Itoa(i+1) + "-0" }

// streamEntries returns the commands that recreate a stream with readLength entries.
func streamEntries(key, value string) [][]string {
	requests := [][]string{{"DEL", key}}
	for i := range readLength {
		requests = append(requests, []string{"XADD", key, entryID(i), "field", value})
	}
	return requests
}
