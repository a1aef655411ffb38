package workload

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
)

const (
	// rangeLength is how many elements the workloads of ranges read, and readLength those of streams.
	rangeLength, readLength = 100, 10
)

// types are the workloads that compare what each type of value costs. "all" does not include them.
// Without filled the large values are empty, which is much quicker.
func types(shape Shape, filled bool) []Workload {
	value := shape.Value()
	key := func(name string) string { return name + ":" + SamePlaceholder }
	member := "m:" + MemberPlaceholder
	all := []Workload{
		{Name: "HGET", About: "read one field of 16", Request: one("HGET", key("fields"), member), MustHit: true,
			Prefill: each(list("HSET", key("fields"), membersPerSpace, func(i int) []string { return []string{name(i), value} }))},
		{Name: "RPOP", About: "push one value and pop one", Request: [][]string{{"LPUSH", key("queue"), value}, {"RPOP", key("queue")}},
			Prefill: each([]string{"LPUSH", key("queue"), value})},
		{Name: "LRANGE", About: "read 100 elements", Request: one("LRANGE", key("list"), "0", "-1"),
			Prefill: each(list("DEL", key("list"), 0, nil), list("RPUSH", key("list"), rangeLength, func(int) []string { return []string{value} }))},
		{Name: "SISMEMBER", About: "look for a member", Request: one("SISMEMBER", key("members"), member),
			Prefill: each(list("SADD", key("members"), membersPerSpace, func(i int) []string { return []string{name(i)} }))},
		{Name: "ZINCRBY", About: "raise a score", Request: one("ZINCRBY", key("scores"), "1", member),
			Prefill: each(list("ZADD", key("scores"), rangeLength, scored))},
		{Name: "ZRANGE", About: "read 100 members by rank", Request: one("ZRANGE", key("ranks"), "0", "99"),
			Prefill: each(list("ZADD", key("ranks"), rangeLength, scored))},
		{Name: "ZRANK", About: "find the rank of a member", Request: one("ZRANK", key("ranks"), member), MustHit: true,
			Prefill: each(list("ZADD", key("ranks"), rangeLength, scored))},
		{Name: "PFADD", About: "count one element", Request: one("PFADD", key("count"), "element:"+KeyPlaceholder)},
		{Name: "XADD", About: "add one entry to a stream of 1000", Request: one("XADD", key("log"), "MAXLEN", "~", "1000", "*", "field", value)},
		{Name: "XREAD", About: "read 10 entries", Request: one("XREAD", "COUNT", "10", "STREAMS", key("events"), "0"), Key: key("events"),
			Prefill: each(entries(key("events"), value)...)},
		{Name: "XREADGROUP", About: "have 10 entries delivered, and acknowledge them", Key: key("jobs"),
			Request: [][]string{
				{"XGROUP", "SETID", key("jobs"), "g", "0"},
				{"XREADGROUP", "GROUP", "g", "c", "COUNT", "10", "STREAMS", key("jobs"), ">"},
				list("XACK", key("jobs"), 1+readLength, func(i int) []string {
					if i == 0 {
						return []string{"g"}
					}
					return []string{entryID(i - 1)}
				}),
			},
			Prefill: each(append(entries(key("jobs"), value), []string{"XGROUP", "CREATE", key("jobs"), "g", "0"})...)},
		{Name: "GEOADD", About: "place one member", Request: one("GEOADD", key("places"), "13."+KeyPlaceholder, "52."+KeyPlaceholder, "element:"+KeyPlaceholder)},
		{Name: "GEOSEARCH", About: "find places within 50 km among 100", Request: one("GEOSEARCH", key("cities"), "FROMLONLAT", "13.4", "52.5", "BYRADIUS", "50", "km"),
			Prefill: each(list("GEOADD", key("cities"), rangeLength, placed(shape.Seed)))},
		{Name: "SETBIT", About: "set one bit", Request: one("SETBIT", key("bits"), "7001", "1")},
	}
	for i := range all {
		w := &all[i]
		if w.Draws = SameSpace; w.Key == "" {
			w.Key = w.Request[0][1]
		}
	}
	return append(all, large(shape, filled)...)
}

// large are the workloads of commands on large values, of which there is one each.
func large(shape Shape, filled bool) []Workload {
	var smallSet, largeSet, largeZset, sortedKeys, largeString int
	if filled {
		smallSet, largeSet, largeZset, sortedKeys, largeString = 1000, 100_000, 10_000, 10_000, 1<<20
	}
	value := shape.Value()
	once := func(requests ...[]string) *Prefill { return &Prefill{Request: requests, Over: OnceSpace} }
	sets := func(command, key string, n, from int, of func(int) []string) []string {
		return list(command, key, n, func(i int) []string { return of(i + from) })
	}
	plain := func(i int) []string { return []string{name(i)} }
	keys := []string{"MSET"}
	for i := range sortedKeys {
		keys = append(keys, "object:"+strconv.Itoa(i), value)
	}
	text := Shape{ValueSize: largeString, Seed: shape.Seed}.Value()
	return []Workload{
		{Name: "SINTER", About: "the common members of 1,000 and 100,000", Request: one("SINTER", "set:large", "set:small"),
			Prefill: once(sets("SADD", "set:large", largeSet, 0, plain), sets("SADD", "set:small", smallSet, largeSet-smallSet/2, plain))},
		{Name: "ZUNIONSTORE", Slow: true, About: "join two sorted sets of 10,000", Request: one("ZUNIONSTORE", "zset:both", "2", "zset:a", "zset:b"),
			Prefill: once(sets("ZADD", "zset:a", largeZset, 0, scored), sets("ZADD", "zset:b", largeZset, largeZset/2, scored))},
		{Name: "SORT", Slow: true, About: "look up 10,000 keys", Request: one("SORT", "numbers", "BY", "nosort", "GET", "object:*"),
			Prefill: once([]string{"DEL", "numbers"}, keys, sets("RPUSH", "numbers", sortedKeys, 0, func(i int) []string { return []string{strconv.Itoa(i)} }))},
		{Name: "BITOP", About: "AND of two strings of 1 MB", Request: one("BITOP", "AND", "text:both", "text:a", "text:b"),
			Prefill: once([]string{"SET", "text:a", text}, []string{"SET", "text:b", text})},
	}
}

// each is a prefill that sends the requests for every collection.
func each(requests ...[]string) *Prefill {
	return &Prefill{Request: together(requests), Over: SameSpace, Key: requests[0][1]}
}

// together makes one transaction of several requests, as two connections may prefill a key at the same time.
func together(requests [][]string) [][]string {
	if len(requests) == 1 {
		return requests
	}
	return slices.Concat(one("MULTI"), requests, one("EXEC"))
}

// list returns a command on a key with the words of n elements.
func list(command, key string, n int, of func(i int) []string) []string {
	args := []string{command, key}
	for i := range n {
		args = append(args, of(i)...)
	}
	return args
}

// name is a member as MemberPlaceholder draws it.
func name(i int) string { return fmt.Sprintf("m:%0*d", DigitCount, i) }

func scored(i int) []string { return []string{strconv.Itoa(i), name(i)} }

// placed places members around Berlin.
func placed(seed uint64) func(i int) []string {
	rng := rand.New(rand.NewPCG(seed, 1))
	return func(i int) []string {
		return []string{fmt.Sprintf("%.6f", 12.4+2*rng.Float64()), fmt.Sprintf("%.6f", 51.5+2*rng.Float64()), name(i)}
	}
}

func entryID(i int) string { return strconv.Itoa(i+1) + "-0" }

// entries makes a stream anew, with readLength entries.
func entries(key, value string) [][]string {
	requests := [][]string{{"DEL", key}}
	for i := range readLength {
		requests = append(requests, []string{"XADD", key, entryID(i), "field", value})
	}
	return requests
}
