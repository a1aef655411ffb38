package sequences

import (
	"bytes"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/gateway/resp/client"
)

// timeTolerance is the allowed difference, in milliseconds, between the times that the two servers return. Some
// tolerance is needed because they are queried one after the other. It cannot hide a wrong result, because the times in
// a sequence are at least 1,000 seconds apart.
const timeTolerance = 60_000

// timeUnits maps each command that returns a time to the unit of its reply, in milliseconds.
var timeUnits = map[string]int64{"ttl": 1000, "pttl": 1, "expiretime": 1000, "pexpiretime": 1, "object idletime": 1000,
	"httl": 1000, "hpttl": 1, "hexpiretime": 1000, "hpexpiretime": 1}

// unorderedCommands maps each command with an unordered reply to the number of RESP2 elements per entry.
var unorderedCommands = map[string]int{"smembers": 1, "sinter": 1, "sunion": 1, "sdiff": 1, "keys": 1, "hkeys": 1,
	"hvals": 1, "hgetall": 2,
	"geosearch": 1, "georadius": 1, "georadiusbymember": 1, "georadius_ro": 1, "georadiusbymember_ro": 1}

// commandName returns the name of a command as it appears in the grammar.
func commandName(args []string) string {
	if len(args) == 0 {
		return "" // a transaction
	}
	name := strings.ToLower(args[0])
	switch name {
	case "object", "xgroup", "xinfo":
		if len(args) > 1 {
			name += " " + strings.ToLower(args[1])
		}
	}
	return name
}

// equivalent reports whether two replies to a command are equal, ignoring differences that Redis leaves unspecified.
func equivalent(args []string, want, got client.Value) bool {
	if equal(want, got) {
		return true
	}
	if want.Kind != got.Kind || want.Kind == client.Error || want.Nil != got.Nil {
		return false
	}
	name := commandName(args)
	hasOption := func(token string) bool {
		return slices.ContainsFunc(args, func(arg string) bool { return strings.EqualFold(arg, token) })
	}
	if unit := timeUnits[name]; unit > 0 {
		return timesClose(want, got, unit)
	}
	if width := unorderedCommands[name]; width > 0 {
		if hasOption("ANY") {
			return len(want.Elems) == len(got.Elems)
		}
		want, got = sorted(want, width), sorted(got, width)
		// Distances have four decimal places, and the last digit may differ.
		return equal(want, got) || hasOption("WITHDIST") && floatsClose(want, got, 1.1e-4)
	}
	switch name {
	case "object refcount": // Redis returns more than 1 while a transaction still references the argument
		return len(want.Text) == 1 && len(got.Text) == 1
	case "object encoding":
		// In Redis, a list that has shrunk remains a quicklist until it fills only half a node, and a hash becomes a
		// listpackex even if the command sets no expiry.
		return (string(want.Text) == "quicklist" || string(want.Text) == "listpackex") && string(got.Text) == "listpack"
	case "zrange":
		return args[1][0] == 'd' && floatsClose(want, got, 0)
	case "sort", "sort_ro":
		hasNUL := strings.Contains(want.Format(), `\x00`) // ALPHA stops comparing at a NUL byte
		if !hasOption("BY") && !hasNUL || len(want.Elems) != len(got.Elems) {
			return false
		}
		return hasOption("GET") || equal(sorted(want, 1), sorted(got, 1))
	case "xpending", "xreadgroup", "xinfo stream", "xinfo consumers", "xinfo groups":
		return equal(stripVolatile(want), stripVolatile(got))
	}
	return false
}

func equal(a, b client.Value) bool {
	return a.Kind == b.Kind && a.Nil == b.Nil && bytes.Equal(a.Text, b.Text) &&
		slices.EqualFunc(a.Elems, b.Elems, equal)
}

func timesClose(a, b client.Value, unit int64) bool {
	if a.Kind == client.Array {
		return slices.EqualFunc(a.Elems, b.Elems, func(a, b client.Value) bool {
			return equal(a, b) || timesClose(a, b, unit)
		})
	}
	x, err1 := strconv.ParseInt(string(a.Text), 10, 64)
	y, err2 := strconv.ParseInt(string(b.Text), 10, 64)
	if err1 != nil || err2 != nil || x < 0 || y < 0 {
		return false
	}
	return max(x-y, y-x) <= timeTolerance/unit
}

// floatsClose reports whether two replies are equal except for numbers that differ by rounding or by at most tolerance.
func floatsClose(a, b client.Value, tolerance float64) bool {
	x, err1 := strconv.ParseFloat(string(a.Text), 64)
	y, err2 := strconv.ParseFloat(string(b.Text), 64)
	if err1 == nil && err2 == nil {
		return math.Abs(x-y) <= max(1e-14*math.Abs(x), tolerance)
	}
	return a.Kind == b.Kind && bytes.Equal(a.Text, b.Text) &&
		slices.EqualFunc(a.Elems, b.Elems, func(a, b client.Value) bool { return floatsClose(a, b, tolerance) })
}

// sorted sorts the elements of v in groups of width elements.
func sorted(v client.Value, width int) client.Value {
	if v.Kind == client.Map {
		width = 2
	}
	if len(v.Elems)%width != 0 {
		return v
	}
	groups := slices.Collect(slices.Chunk(v.Elems, width))
	key := func(g []client.Value) string { return client.Value{Kind: client.Array, Elems: g}.Format() }
	slices.SortFunc(groups, func(a, b []client.Value) int { return strings.Compare(key(a), key(b)) })
	v.Elems = slices.Concat(groups...)
	return v
}

// stripVolatile removes storage details and wall-clock times from a reply about consumer groups. It removes each
// consumer's idle time and each pending entry's delivery time, which is the entry's second-to-last field.
func stripVolatile(v client.Value) client.Value {
	v.Elems = slices.Clone(v.Elems)
	for i := range v.Elems {
		e := &v.Elems[i]
		if n := len(e.Elems); n >= 3 && e.Elems[0].Kind == client.Bulk && e.Elems[n-1].Kind == client.Int &&
			e.Elems[n-2].Kind == client.Int {
			e.Elems = slices.Clone(e.Elems)
			e.Elems[n-2] = client.Value{Kind: client.Int}
			continue
		}
		if i > 0 && v.Elems[i-1].Kind == client.Bulk {
			switch string(v.Elems[i-1].Text) {
			case "idle", "seen-time", "active-time", "inactive", "radix-tree-keys", "radix-tree-nodes":
				e.Text = nil
			}
		}
		if e.IsAggregate() {
			*e = stripVolatile(*e)
		}
	}
	return v
}
