package programs

import (
	"bytes"
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/timeseries"
)

// This file finds and locks the series of a query by labels. docs/internals/time-series.md explains the protocol, and
// bench/models/labels.pml checks it.

const (
	// maxOptimisticLookups is the number of outdated lookups after which a query locks all keys.
	maxOptimisticLookups = 2
	// candidateBytes estimates the memory that a query needs for a series, apart from its key and its labels.
	candidateBytes = 512
	// comparisonsPerElement is the number of labels that can be compared in the time of an element of
	// saga.ChunkLimits.
	comparisonsPerElement = 16
)

const errTSUnreadableMatch reply.Error = "NOPERM TSDB: current user doesn't have read permission to one or more keys " +
	"that match the specified filter"

func tsQueryCommand(spec *command.Spec, run saga.Program) saga.Command {
	return saga.Command{
		Spec: spec, Run: run, Dynamic: true, LoopSafe: true, SharesLocks: alwaysShared,
		AnyShard: func([][]byte) bool { return true },
	}
}

var (
	tsFilterArg = command.Arg{Name: "filterExpr", Type: command.ArgString, Token: "FILTER", Multiple: true}
	tsLabelsArg = command.Arg{Name: "labels", Type: command.ArgOneOf, Optional: true, Args: []command.Arg{
		{Name: "withlabels", Type: command.ArgPureToken, Token: "WITHLABELS"},
		{Name: "label", Type: command.ArgString, Token: "SELECTED_LABELS", Multiple: true},
	}}
)

// matchedSeries is a series that matches a query, and whose key the query has locked.
type matchedSeries struct {
	timeseries.Summary
	key    []byte
	latest []byte // see latestSamples
}

// seriesSearch is the state of findSeries.
type seriesSearch struct {
	t           *saga.Tx
	query       *timeseries.Query
	counts      []timeseries.ChangeCounts // by shard, as of the last lookup
	comparisons int                       // the work that the labels have caused so far, including that for the reply
}

// findSeries returns exactly the series that matched a query when the program got its last lock, sorted by key. The
// program must not lock further keys afterwards, because they might show a transaction that has added a match.
func findSeries(t *saga.Tx, q *timeseries.Query) []matchedSeries {
	s := seriesSearch{t: t, query: q}
	t.Mode().RestartIfLarge(argbuf.Size(q.Expressions) * t.Shards() / comparisonsPerElement)
	if !t.Mode().Coordinated() { // An inline call holds all shards until it ends.
		return s.lockMatches(s.lookUp())
	}
	for lookups := 0; lookups < maxOptimisticLookups && !t.Nested; lookups++ {
		matches := s.lockMatches(s.lookUp())
		outdated := s.compareCounts()
		if !outdated {
			return matches
		}
	}
	runOnAllShards(t, "~keycount") // This locks all keys.
	return s.lockMatches(s.lookUp())
}

// maxFilterBytesPerRound limits the copies of a filter in one round. If all shards worked on a long filter at once,
// they would starve the other goroutines of their node.
const maxFilterBytesPerRound = 128 << 10

// askShards runs a step with the query's filter on every shard.
func (s *seriesSearch) askShards(name string) []saga.Step {
	steps := stepsForAllShards(s.t, name, s.query.Expressions...)
	for round := range slices.Chunk(steps, max(1, maxFilterBytesPerRound/argbuf.Size(s.query.Expressions))) {
		s.t.Do(round)
		if len(round) < len(steps) {
			s.t.Mode().Yield()
		}
	}
	return steps
}

// lookUp returns the sorted keys that the shards' indexes list for the filter, and notes the change counts.
func (s *seriesSearch) lookUp() (keys [][]byte) {
	s.counts = make([]timeseries.ChangeCounts, s.t.Shards())
	for _, step := range s.askShards("~tslookup") {
		header, rest := reply.Parse(step.Reply)
		counts, rest := reply.Parse(rest)
		s.counts[step.Shard] = counts.Bulk
		s.t.Mode().RestartIfLarge(len(keys) + header.Len - 1)
		s.t.Reserve(len(rest) + (header.Len-1)*candidateBytes)
		for len(rest) > 0 {
			var key reply.Value
			key, rest = reply.Parse(rest)
			keys = append(keys, key.Bulk)
		}
	}
	slices.SortFunc(keys, bytes.Compare)
	return slices.CompactFunc(keys, bytes.Equal)
}

// lockMatches locks the keys, and returns those that hold a matching series.
func (s *seriesSearch) lockMatches(keys [][]byte) []matchedSeries {
	matches := make([]matchedSeries, 0, len(keys))
	for chunk := range slices.Chunk(keys, s.t.Env().Chunks.PerStep) {
		from := len(matches)
		matches = s.appendMatches(matches, chunk)
		if s.query.Latest {
			for i, latest := range latestSamples(s.t, keysOfSeries(matches[from:])...) {
				matches[from+i].latest = latest
			}
		}
	}
	return matches
}

// appendMatches locks the keys in one round, and appends those that hold a matching series.
func (s *seriesSearch) appendMatches(matches []matchedSeries, keys [][]byte) []matchedSeries {
	t, q := s.t, s.query
	steps, cmd, bounds := t.Steps(len(keys)), t.Find("~tssummary"), q.Range.AppendBounds(nil)
	for i, key := range keys {
		steps[i] = saga.Step{Cmd: cmd, Args: t.StepArgs(nil, key, bounds), Key: 1}
	}
	t.Do(steps)
	for i, key := range keys {
		summary, size := timeseries.ParseSummary(steps[i].Reply)
		t.Reserve(size)
		s.comparisons += len(summary.Labels) * (len(q.Filter) + len(q.Selected))
		t.Mode().RestartIfLarge(s.comparisons / comparisonsPerElement)
		if q.Filter.Matches(summary.Labels) {
			matches = append(matches, matchedSeries{Summary: summary, key: key})
		}
	}
	return matches
}

// compareCounts reports whether a series may have begun to match since the last lookup.
func (s *seriesSearch) compareCounts() (outdated bool) {
	return slices.ContainsFunc(s.askShards("~tschanges"), func(step saga.Step) bool {
		counts, _ := reply.Parse(step.Reply)
		return timeseries.ChangeCounts(counts.Bulk).MayHaveNewMatch(s.counts[step.Shard])
	})
}

// findReadableSeries is like findSeries, but writes an error and returns false unless the user may read every match.
func findReadableSeries(t *saga.Tx, q *timeseries.Query) (matches []matchedSeries, ok bool) {
	matches = findSeries(t, q)
	if user := t.Call.User; user != nil {
		scope := user.ScopeOf(t.Cmd)
		if slices.ContainsFunc(matches, func(m matchedSeries) bool { return !scope.MayRead(m.key) }) {
			t.Out.Error(errTSUnreadableMatch)
			return nil, false
		}
	}
	return matches, true
}

func keysOfSeries(matches []matchedSeries) [][]byte {
	keys := make([][]byte, len(matches))
	for i := range matches {
		keys[i] = matches[i].key
	}
	return keys
}

// beginSeriesReply begins an element of a query's reply. The caller then writes the labels, the given number of further
// fields if the protocol is RESP3, and the samples.
func beginSeriesReply(w *reply.Writer, name []byte, resp3Fields int) {
	if w.Resp3() {
		w.Bulk(name)
		w.Array(2 + resp3Fields)
	} else {
		w.Array(3)
		w.Bulk(name)
	}
}
