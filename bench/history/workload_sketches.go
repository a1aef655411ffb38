package history

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/gateway/resp/client"
)

// A sketchType holds the commands with which a probabilistic type serves as an exact counter. A key is replaced after
// maxListLength increments. In the commands, <item> is a number below that, which differs for each of those increments,
// and <items> is all such numbers.
type sketchType struct {
	name               string
	create, add, count string
	merge              string // adds <source> to the key, if the type can
	decode             func(count client.Value, s *step) bool
}

// The filters are so small that they grow several times, and the digest so small that it is compressed.
var sketchTypes = []sketchType{
	{
		name: "bloom", create: "BF.RESERVE <key> 0.000000001 4", add: "BF.ADD <key> <item>",
		count: "BF.MEXISTS <key> <items>", decode: decodeSum,
	},
	{
		name: "cuckoo", create: "CF.RESERVE <key> 64", add: "CF.ADD <key> a",
		count: "CF.COUNT <key> a", decode: decodeCount,
	},
	{
		name: "count-min", create: "CMS.INITBYDIM <key> 50 3", add: "CMS.INCRBY <key> a 1",
		count: "CMS.QUERY <key> a", decode: decodeSum, merge: "CMS.MERGE <key> 2 <key> <source>",
	},
	{
		name: "top-k", create: "TOPK.RESERVE <key> 2", add: "TOPK.ADD <key> a",
		count: "TOPK.COUNT <key> a", decode: decodeSum,
	},
	{
		name: "t-digest", create: "TDIGEST.CREATE <key> COMPRESSION 2", add: "TDIGEST.ADD <key> <item>",
		count: "TDIGEST.INFO <key>", decode: decodeObservations, merge: "TDIGEST.MERGE <key> 1 <source>",
	},
}

// sketchesTurn increments and reads counters of the probabilistic types.
func sketchesTurn(_ context.Context, s *session) {
	var parts []request
	for range 1 + s.rand.IntN(maxListSteps) {
		i := s.rand.IntN(len(sketchTypes))
		if t := sketchTypes[i]; s.oneIn(3) {
			parts = append(parts, t.read(s.activeListAt(i, t.keyKind(), 0)))
		} else {
			key, item := s.activePosition(i, t.keyKind(), 1)
			parts = append(parts, t.increment(s, key, item)...)
		}
	}
	switch {
	case len(parts) == 1:
		s.do(parts[0])
	case s.oneIn(2):
		s.do(multi(parts...))
	default: // The checker needs the result of every increment, so the script discards none.
		s.do(script(scriptStyle{computedKeys: s.oneIn(2)}, parts...))
	}
}

func (t sketchType) keyKind() string { return ModuleKeyPrefix + t.name }

// increment returns commands that must run atomically. They add an item to the key, either directly or by merging a
// temporary key into it, and read the new count.
func (t sketchType) increment(s *session, key string, item int) []request {
	source := s.key(t.keyKind(), s.unique())
	write := func(line, key string) request {
		line = strings.NewReplacer("<key>", key, "<source>", source, "<item>", strconv.Itoa(item)).Replace(line)
		return request{
			commands: [][]string{strings.Fields(line)},
			decode:   func(v client.Value, _ []step) bool { return v.Kind != client.Error },
		}
	}
	create, result := write(t.create, key).orFailsWith("exists"), t.query(stepIncrement, key)
	if t.merge == "" || s.oneIn(2) {
		return []request{create, write(t.add, key), result}
	}
	return []request{
		create, write(t.create, source), write(t.add, source), write(t.merge, key), write("DEL <key>", source), result,
	}
}

func (t sketchType) query(kind stepKind, key string) request {
	items := make([]string, maxListLength)
	for i := range items {
		items[i] = strconv.Itoa(i)
	}
	line := strings.NewReplacer("<key>", key, "<items>", strings.Join(items, " ")).Replace(t.count)
	return command(step{kind: kind, key: key}, t.decode, strings.Fields(line)...)
}

func (t sketchType) read(key string) request {
	return t.query(stepCount, key).orFailsWith("key does not exist", step{kind: stepCount, key: key})
}

func readSketch(key string) request {
	i := slices.IndexFunc(sketchTypes, func(t sketchType) bool { return strings.HasPrefix(key, t.keyKind()) })
	return sketchTypes[i].read(key)
}

func decodeSum(v client.Value, s *step) bool {
	for _, e := range v.Elems {
		var term step
		if !decodeCount(e, &term) {
			return false
		}
		s.version += term.version
	}
	return len(v.Elems) > 0
}

func decodeObservations(info client.Value, s *step) bool {
	for field := range slices.Chunk(info.Elems, 2) {
		if len(field) == 2 && string(field[0].Text) == "Observations" {
			return decodeCount(field[1], s)
		}
	}
	return false
}
