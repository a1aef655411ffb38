package workload

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

const (
	// KeysPerMulti is the number of keys in MSET and MGET. It matches redis-benchmark's MSET test.
	KeysPerMulti = 10
	// Each set for SUNION is filled with membersPerSet draws from memberRange possible members, so that any two sets
	// are likely to overlap.
	membersPerSet = 10
	memberRange   = 16
)

// transferScript moves one unit from one key to another.
const transferScript = "redis.call('DECRBY',KEYS[1],1) return redis.call('INCRBY',KEYS[2],1)"

// Shape describes the data that a workload operates on.
type Shape struct {
	Keys        uint64 // number of distinct keys, fields or members
	Collections uint64 // number of distinct lists, hashes, sets or sorted sets
	ValueSize   int    // in bytes
	Seed        uint64 // seeds the values and the random sources
}

// Value returns ValueSize printable bytes that depend only on Seed.
func (s Shape) Value() string {
	const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-+"
	rng := rand.New(rand.NewPCG(s.Seed, 0))
	b := make([]byte, s.ValueSize)
	for i := range b {
		b[i] = letters[rng.IntN(len(letters))]
	}
	return string(b)
}

// Sources returns new random sources for one event loop. Each loop must pass a different stream, which selects an
// independent random sequence.
func (s Shape) Sources(skew float64, stream uint64) *Sources {
	return Sources{
		KeySpace:        NewSource(s.Keys, skew, s.Seed, stream*uint64(numSpaces)),
		CollectionSpace: NewSource(s.Collections, skew, s.Seed, stream*uint64(numSpaces)+1),
		MemberSpace:     NewSource(memberRange, 0, s.Seed, stream*uint64(numSpaces)+2),
		TagSpace:        NewSource(s.tags(), skew, s.Seed, stream*uint64(numSpaces)+3),
		SameSpace:       NewSource(s.Collections, skew, s.Seed, stream*uint64(numSpaces)+4),
		OnceSpace:       NewSequence(1),
	}.ForClient(0, 1, s.Collections)
}

// SpaceSize returns the number of values in a space for this shape.
func (s Shape) SpaceSize(space Space) uint64 {
	switch space {
	case KeySpace:
		return s.Keys
	case CollectionSpace, SameSpace, SeriesSpace:
		return s.Collections
	case TagSpace:
		return s.tags()
	case OnceSpace:
		return 1
	}
	return memberRange
}

// tags returns the number of hash tags. A request has at most KeysPerMulti keys per tag, so the largest workload uses
// about s.Keys keys in total.
func (s Shape) tags() uint64 { return (s.Keys + KeysPerMulti - 1) / KeysPerMulti }

// Prefill describes the data to write before a workload's first round. Request is sent once for every number in Over,
// in order.
type Prefill struct {
	Request [][]string
	Over    Space
	// Key is the argument of Request that a slot-aware client routes by.
	Key string
}

// Workload is one benchmark of the suite.
type Workload struct {
	// Name is the workload's name for --workloads and the report.
	Name string
	// Description is a short phrase that describes the workload.
	Description string
	// Request is a single command, or all the commands of a transaction.
	Request [][]string
	// Key is the argument of Request that a slot-aware client routes by. It is empty if the keys span slots and any
	// server will do.
	Key string
	// Tagged is set if all keys of a request share a hash tag, for servers that require it.
	Tagged bool
	// Scripts holds the sources of the Lua scripts that must be loaded before Request is sent.
	Scripts []string
	// Prefill is nil if the workload needs no existing data.
	Prefill *Prefill
	// MustHit is set if a null reply after the prefill means that a key was lost.
	MustHit bool
	// Slow is set if a request takes milliseconds, so that one client saturates a server.
	Slow bool
	// Draws is the space that the random numbers in Request come from.
	Draws Space
}

// Names returns the names of the standard suite's workloads, in the order in which they run.
func Names() []string { return namesOf(suite(Shape{Keys: 1, Collections: 1})) }

// TypeNames returns the names of the per-data-type workloads.
func TypeNames() []string { return namesOf(typeWorkloads(Shape{Keys: 1, Collections: 1}, false)) }

// CommandNames returns the names of the workloads that measure less common commands.
func CommandNames() []string { return namesOf(commandWorkloads(Shape{Keys: 1, Collections: 1}, false)) }

// ScriptNames returns the names of the workloads that run Lua scripts.
func ScriptNames() []string { return namesOf(scriptWorkloads(Shape{Keys: 1, Collections: 1})) }

// TimeSeriesNames returns the names of the workloads for time series.
func TimeSeriesNames() []string { return namesOf(timeSeriesWorkloads()) }

func namesOf(all []Workload) []string {
	names := make([]string, len(all))
	for i, w := range all {
		names[i] = w.Name
	}
	return names
}

// ByName returns the workload for a shape. Names are case-insensitive.
func ByName(name string, shape Shape) (Workload, error) {
	upper := strings.ToUpper(name)
	for _, w := range slices.Concat(suite(shape), typeWorkloads(shape, slices.Contains(TypeNames(), upper)),
		commandWorkloads(shape, slices.Contains(CommandNames(), upper)), scriptWorkloads(shape),
		timeSeriesWorkloads()) {
		if strings.EqualFold(w.Name, name) {
			return w, nil
		}
	}
	return Workload{}, fmt.Errorf("unknown workload %q; available workloads: %s",
		name, strings.Join(slices.Concat(Names(), TypeNames(), CommandNames(), ScriptNames(), TimeSeriesNames()), ", "))
}

// WithTags returns the form of the workload in which all keys of a request are in one slot. Single-key workloads are
// returned unchanged.
func (w Workload) WithTags(shape Shape) Workload {
	for _, t := range taggedWorkloads(shape.Value()) {
		if t.Name == w.Name {
			return t
		}
	}
	return w
}

// Fill returns a prefill that writes shape.Keys string keys with 16-byte names. The read workloads and the memory
// measurement use it.
func Fill(shape Shape) Prefill {
	const key = "key:" + KeyPlaceholder
	return Prefill{Request: singleCommand("SET", key, shape.Value()), Over: KeySpace, Key: key}
}

func suite(shape Shape) []Workload {
	value := shape.Value()
	keys := Fill(shape)
	single := []Workload{
		{Name: "GET", Description: "read one key", Request: singleCommand("GET", "key:"+KeyPlaceholder), Prefill: &keys,
			MustHit: true},
		{Name: "SET", Description: "write one key", Request: singleCommand("SET", "key:"+KeyPlaceholder, value)},
		{Name: "INCR", Description: "increment one key", Request: singleCommand("INCR", "counter:"+KeyPlaceholder)},
		{Name: "LPUSH", Description: "push one value", Request: singleCommand("LPUSH", "mylist:"+CollectionPlaceholder,
			value), Draws: CollectionSpace},
		{Name: "HSET", Description: "write one field", Request: singleCommand("HSET", "myhash:"+CollectionPlaceholder,
			"element:"+KeyPlaceholder, value)},
		{Name: "ZADD", Description: "add one member with a score", Request: singleCommand("ZADD",
			"myzset:"+CollectionPlaceholder, KeyPlaceholder, "element:"+KeyPlaceholder)},
		{Name: "SADD", Description: "add one member", Request: singleCommand("SADD", "myset:"+CollectionPlaceholder,
			"element:"+KeyPlaceholder)},
	}
	for i := range single {
		single[i].Key = single[i].Request[0][1]
	}
	return append(single, multiKeyWorkloads(value, &keys)...)
}

func singleCommand(args ...string) [][]string { return [][]string{args} }
