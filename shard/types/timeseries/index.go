package timeseries

import (
	"encoding/binary"
	"math"

	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// This file has the steps with which a query by labels finds its series.

// indexStep returns the spec of a step that reads a shard's label index, and whose arguments are a filter.
func indexStep(number uint16, name string) command.Spec {
	return command.Spec{
		Name: name, Number: number, Group: command.GroupModule, Arity: -2,
		Flags: command.ReadOnly | command.ReadsIndex | command.Internal, Route: command.RouteBroadcast,
	}
}

// filterOf parses the arguments of an indexStep. If ok is false, the step must return.
func filterOf(c *engine.Ctx) (f Filter, ok bool) {
	if c.ExceedsBudget(argbuf.Size(c.Args)) {
		return nil, false
	}
	f, err := ParseFilter(c.Args[1:])
	writeIfError(c, err)
	return f, err == ""
}

// ~tslookup <expression> … replies with an array of the filter's ChangeCounts, followed by the keys that may match it
// once their transactions have ended.
var stepLookupSpec = indexStep(884, "~tslookup")

func stepLookup(c *engine.Ctx) {
	f, ok := filterOf(c)
	if !ok {
		return
	}
	m, weight := f.mostSelective(c)
	if c.ExceedsBudget(weight * len(f)) {
		return
	}
	start, found := len(c.Out.Buf), 0
	c.Out.Bulk(f.changeCounts(c))
	// A series can have many of the values. Each version of it is identified by the address of its labels.
	type version struct {
		key    string
		labels *Label
	}
	seen := map[version]bool{}
	for _, value := range m.values {
		for key, labels := range c.KS.KeysWithLabel(int(c.Key.DB), Label{Name: m.name, Value: value}) {
			v := version{key, &labels[0]}
			if !seen[v] && f.Matches(labels) {
				c.Out.BulkString(key)
				found++
			}
			if len(m.values) > 1 {
				seen[v] = true
			}
		}
	}
	c.Out.ArrayAt(start, 1+found)
}

// mostSelective returns the positive matcher whose candidates have the fewest labels in all, and that number.
func (f Filter) mostSelective(c *engine.Ctx) (best matcher, lowest int) {
	lowest = math.MaxInt
	for _, m := range f {
		if !m.isPositive() {
			continue
		}
		weight := 0
		for _, value := range m.values {
			weight += c.KS.LabelWeight(int(c.Key.DB), Label{Name: m.name, Value: value})
		}
		if weight < lowest {
			best, lowest = m, weight
		}
	}
	return best, lowest
}

// ~tschanges <expression> … replies with the filter's ChangeCounts.
var stepChangesSpec = indexStep(885, "~tschanges")

func stepChanges(c *engine.Ctx) {
	if f, ok := filterOf(c); ok {
		c.Out.Bulk(f.changeCounts(c))
	}
}

// ChangeCounts holds, for each positive matcher of a filter, the sum of a shard's change counts for its labels.
type ChangeCounts []byte

const changeCountBytes = 4

func (f Filter) changeCounts(c *engine.Ctx) (counts ChangeCounts) {
	for _, m := range f {
		if !m.isPositive() {
			continue
		}
		var sum uint32
		for _, value := range m.values {
			sum += c.KS.LabelChanges(int(c.Key.DB), Label{Name: m.name, Value: value})
		}
		counts = binary.LittleEndian.AppendUint32(counts, sum)
	}
	return counts
}

// MayHaveNewMatch reports whether a series may have begun to match the filter since the earlier counts were read. Such
// a series satisfies every matcher, so it has changed every count.
func (counts ChangeCounts) MayHaveNewMatch(earlier ChangeCounts) bool {
	for i := 0; i < len(counts); i += changeCountBytes {
		if binary.LittleEndian.Uint32(counts[i:]) == binary.LittleEndian.Uint32(earlier[i:]) {
			return false
		}
	}
	return true
}

// ~tssummary <key> <bounds> replies with an encoded Summary, which is empty unless the key holds a series. The bounds
// come from Range.AppendBounds.
var stepSummarySpec = step(886, "~tssummary", 3, command.ReadOnly)

func stepSummary(c *engine.Ctx) {
	var labels, last []byte
	work, bounds := 0, fields(c.Args[2])
	if s, _ := lookup(c); s != nil {
		work = s.Work(bounds.int(), bounds.int(), engine.InlineElements*samplesPerElement)
		labels = appendLabels(make([]byte, 0, labelsBytes(s.Labels())), s.Labels())
		if sample, ok := s.Last(); ok {
			last = AppendSample(make([]byte, 0, SampleBytes), sample)
		}
	}
	c.Out.Array(3)
	c.Out.Bulk(labels)
	c.Out.Bulk(last)
	c.Out.Int(int64(work / samplesPerElement))
}

// AppendBounds appends the argument of ~tssummary.
func (r *Range) AppendBounds(dst []byte) []byte { return appendInt(appendInt(dst, r.From), r.To) }

// Summary is what a query learns about a series when it locks the key.
type Summary struct {
	Labels []Label
	Last   []byte // the encoded last sample, or empty if there is none
	Work   int    // the cost of reading the range in elements, of which at most about engine.InlineElements are counted
}

// ParseSummary decodes the reply of ~tssummary, and estimates the memory of that reply and the result.
func ParseSummary(encoded []byte) (s Summary, size int) {
	_, rest := reply.Parse(encoded)
	labels, rest := reply.Parse(rest)
	last, rest := reply.Parse(rest)
	work, _ := reply.Parse(rest)
	s.Labels, _ = decodeLabels(labels.Bulk) // They come from a stored series, so they are valid.
	s.Last, s.Work = last.Bulk, int(work.Int)
	return s, len(encoded) + labelsBytes(s.Labels)
}
