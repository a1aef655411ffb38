package history

import (
	"context"
	"fmt"
	"strconv"

	"github.com/troupedb/troupe/gateway/resp/client"
)

// seriesPerGroup is the number of series in a group of SeriesRegisters. The first groupSize of them are written
// directly. The next one is the destination of a rule, whose source is the last. A later sample has closed the bucket
// of that source's register, so each write also changes the destination.
const seriesPerGroup, compactedRegister, ruleRegister = groupSize + 2, groupSize, groupSize + 1

// seriesGroup returns the keys of a group in sorted order, and the value of their label "group".
func (s *session) seriesGroup(group int) (keys []string, label string) {
	for i := range seriesPerGroup {
		keys = append(keys, s.key(ModuleKeyPrefix+"series", fmt.Sprintf("%d.%d", group, i)))
	}
	return keys, s.key("group", group)
}

func createSeriesRegisters(s *session) request {
	var parts []request
	for group := range registerGroups {
		keys, label := s.seriesGroup(group)
		parts = append(parts, deleteKeys(keys))
		for i, key := range keys {
			parts = append(parts, plain(client.Simple,
				"TS.CREATE", key, "DUPLICATE_POLICY", "LAST", "LABELS", "group", label, "member", strconv.Itoa(i)))
		}
		parts = append(parts,
			plain(client.Simple, "TS.CREATERULE", keys[ruleRegister], keys[compactedRegister],
				"AGGREGATION", "max", "5"),
			plain(client.Int, "TS.ADD", keys[ruleRegister], "10", "0"))
	}
	return multi(parts...)
}

func deleteKeys(keys []string) request { return plain(client.Int, append([]string{"DEL"}, keys...)...) }

// seriesRegistersTurn is like registersTurn. The value of a register is that of a series at the timestamp 0.
func seriesRegistersTurn(_ context.Context, s *session) {
	keys, label := s.seriesGroup(s.rand.IntN(registerGroups))
	switch s.rand.IntN(3) {
	case 0:
		s.do(s.sometimesNested(readSeriesGroup(keys, label)))
	case 1:
		s.do(s.sometimesNested(queryRegisters(keys[:ruleRegister],
			"TS.MGET", "FILTER", "group="+label, fmt.Sprint("member!=", ruleRegister))))
	default:
		s.do(s.sometimesNested(s.seriesMAdd(keys)))
	}
}

// sometimesNested puts a few of the commands into a transaction or a script, where a query locks all keys.
func (s *session) sometimesNested(r request) request {
	switch s.rand.IntN(16) {
	case 0:
		return multi(r)
	case 1:
		return script(scriptStyle{computedKeys: true}, r)
	}
	return r
}

func (s *session) seriesMAdd(keys []string) request {
	value := s.unique() + "1" // A reply would drop a trailing zero.
	args, steps := []string{"TS.MADD"}, []step(nil)
	for _, i := range s.rand.Perm(len(keys)) {
		steps = append(steps, step{kind: stepSet, key: keys[i], value: value})
		if i != compactedRegister {
			args = append(args, keys[i], "0", value)
		}
	}
	r := plain(client.Array, args...)
	r.steps = steps
	return r
}

func auditSeriesRegisters(s *session) (reads []request) {
	for group := range registerGroups {
		reads = append(reads, readSeriesGroup(s.seriesGroup(group)))
	}
	return reads
}

func readSeriesGroup(keys []string, label string) request {
	return queryRegisters(keys, "TS.MRANGE", "0", "0", "FILTER", "group="+label)
}

// queryRegisters returns a query that must find exactly the given keys.
func queryRegisters(keys []string, args ...string) request {
	var reads []request
	for _, key := range keys {
		reads = append(reads, command(step{kind: stepGet, key: key}, func(series client.Value, s *step) (ok bool) {
			s.value, ok = sampleOf(series)
			return ok && string(series.Elems[0].Text) == key
		}))
	}
	return combine(reads).sentAs(args...)
}

// sampleOf returns the value of the only sample in an element of the reply of TS.MGET or TS.MRANGE, or "" if there is
// no sample.
func sampleOf(series client.Value) (value string, ok bool) {
	if len(series.Elems) != 3 {
		return "", false
	}
	sample := series.Elems[2].Elems
	if len(sample) == 1 {
		sample = sample[0].Elems
	}
	if len(sample) != 2 {
		return "", len(sample) == 0
	}
	number, err := strconv.ParseFloat(string(sample[1].Text), 64)
	return strconv.FormatFloat(number, 'f', -1, 64), err == nil
}
