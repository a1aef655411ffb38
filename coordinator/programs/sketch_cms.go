package programs

import (
	"cmp"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/countmin"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/cms"
	"github.com/troupedb/troupe/shard/types/sketch"
)

var cmsMergeSpec = command.Spec{
	Name:       "cms.merge",
	Number:     815,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "2.0.0",
	Summary:    "Replaces a count-min sketch with a weighted sum of sketches",
	Complexity: "O(N*C) for N sources with C counters each",
	Arity:      -4,
	Flags:      command.Write | command.DenyOOM | command.Module | command.MovableKeys,
	ACL:        command.CatWrite | command.CatCMS,
	Keys:       sketchMergeKeys,
	Route:      command.RouteSaga,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "numKeys", Type: command.ArgInteger},
		{Name: "source", Type: command.ArgKey, KeySpec: 1, Multiple: true},
		{Name: "weights", Type: command.ArgBlock, Optional: true, Args: []command.Arg{
			{Name: "weights", Type: command.ArgPureToken, Token: "WEIGHTS"},
			{Name: "weight", Type: command.ArgInteger, Multiple: true},
		}},
	},
}

const (
	errCMSNumKeys     reply.Error = "CMS: invalid numkeys"
	errCMSNoKeys      reply.Error = "CMS: Number of keys must be positive"
	errCMSKeyCount    reply.Error = "CMS: wrong number of keys"
	errCMSWeightCount reply.Error = "CMS: wrong number of keys/weights"
	errCMSWeight      reply.Error = "CMS: invalid weight value"
	errCMSDimensions  reply.Error = "CMS: width/depth is not equal"
	errCMSOverflow    reply.Error = "CMS: MERGE overflow"
)

// countersPerElementCost is the number of counters that can be merged in the time it takes to store a set element.
const countersPerElementCost = 16

// cmsTerm is a source of CMS.MERGE and its weight.
type cmsTerm struct {
	*storedSketch
	weight int64
}

func cmsMerge(t *saga.Tx) reply.Error {
	keys, weights, syntaxErr := parseCMSMerge(t.Args)
	dst, sources := openSketches(t, keys, cms.Kind, cms.ErrNoKey)
	if err := cmp.Or(dst.err, syntaxErr); err != "" {
		return err
	}
	terms, err := cmsTerms(dst.head, sources, weights)
	if err != "" {
		return err
	}
	header, totalOK := sumTotals(terms)
	terms, weightsOK := combineRepeats(terms)
	if !totalOK || !weightsOK {
		return errCMSOverflow
	}
	t.Mode().RestartIfLarge(len(terms) * dst.size / countmin.CounterBytes / countersPerElementCost)
	step := min(max(t.Env().Chunks.BytesPerStep, len(header)), dst.size) / countmin.CounterBytes
	sum := cmsSum{header, terms, make(countmin.Sums, step), make([]byte, step*countmin.CounterBytes)}
	return sum.store(t, dst)
}

// parseCMSMerge returns the source keys, and their weights if there are any.
func parseCMSMerge(args [][]byte) (keys, weights [][]byte, err reply.Error) {
	n, ok := num.ParseInt(args[2])
	rest := args[3:]
	switch at := keywordIndex(rest, "WEIGHTS"); {
	case !ok:
		return nil, nil, errCMSNumKeys
	case n < 1:
		return nil, nil, errCMSNoKeys
	case at < 0 && int(n) != len(rest):
		return nil, nil, errCMSKeyCount
	case at < 0:
		return rest, nil, ""
	case at != int(n) || len(rest) != 2*at+1:
		return nil, nil, errCMSWeightCount
	}
	return rest[:n], rest[n+1:], ""
}

// cmsTerms checks each source and pairs it with its weight.
func cmsTerms(dst countmin.Sketch, sources []*storedSketch, weights [][]byte) ([]cmsTerm, reply.Error) {
	terms := make([]cmsTerm, len(sources))
	for i, source := range sources {
		weight, ok := int64(1), true
		if weights != nil {
			weight, ok = num.ParseInt(weights[i])
		}
		switch s := countmin.Sketch(source.head); {
		case !ok:
			return nil, errCMSWeight
		case source.err != "":
			return nil, source.err
		case s.Width() != dst.Width() || s.Depth() != dst.Depth():
			return nil, errCMSDimensions
		}
		terms[i] = cmsTerm{source, weight}
	}
	return terms, ""
}

// sumTotals returns the header of the result. ok is false if the total is out of range.
func sumTotals(terms []cmsTerm) (header []byte, ok bool) {
	var total countmin.Sum
	for _, term := range terms {
		if !total.Add(countmin.Sketch(term.head).Total(), term.weight) {
			return nil, false
		}
	}
	first := countmin.Sketch(terms[0].head)
	return countmin.Header(first.Width(), first.Depth(), uint64(total)), total >= 0
}

// combineRepeats returns one term for each source, with the sum of its weights. ok is false if such a sum overflows.
func combineRepeats(terms []cmsTerm) (combined []cmsTerm, ok bool) {
	positions := map[*storedSketch]int{}
	for _, term := range terms {
		i, repeated := positions[term.storedSketch]
		if !repeated {
			positions[term.storedSketch] = len(combined)
			combined = append(combined, term)
			continue
		}
		weight := countmin.Sum(combined[i].weight)
		if !weight.Add(1, term.weight) {
			return nil, false
		}
		combined[i].weight = int64(weight)
	}
	return combined, true
}

// cmsSum computes the result of CMS.MERGE in the memory for one chunk.
type cmsSum struct {
	header []byte
	terms  []cmsTerm
	sums   countmin.Sums
	buffer []byte
}

// chunk returns the part of the result that starts at offset from, or nil if one of its counters is out of range. The
// slice is valid until the next call.
func (s *cmsSum) chunk(t *saga.Tx, from int) []byte {
	to := min(from+len(s.buffer), s.terms[0].size)
	start := from // of the counters
	if from == 0 {
		start = copy(s.buffer, s.header)
	}
	sums := s.sums[:(to-start)/countmin.CounterBytes]
	clear(sums)
	for _, term := range s.terms {
		if !sums.Add(term.chunk(t, start, to), term.weight) {
			return nil
		}
	}
	if !sums.Encode(s.buffer[start-from:]) {
		return nil
	}
	return s.buffer[:to-from]
}

// store overwrites dst, which may be a source. An overflow must change nothing, so store checks all chunks before it
// writes any. It does that backward, which leaves the first chunk ready, and then computes the others again.
func (s *cmsSum) store(t *saga.Tx, dst *storedSketch) reply.Error {
	step := len(s.buffer)
	for from := (dst.size - 1) / step * step; from >= 0; from -= step {
		if s.chunk(t, from) == nil {
			return errCMSOverflow
		}
	}
	resp := runTransient(t, sketch.OverwriteStep, nil, dst.key, zero, s.buffer, intArg(dst.size-step))
	if len(resp) > 0 {
		refusal, _ := reply.Parse(resp)
		return reply.Error(refusal.Bulk)
	}
	for from := step; from < dst.size; from += step {
		chunk := s.chunk(t, from)
		storeChunk(t, t.DB, sketch.WriteStep, nil, dst.key, intArg(from), chunk, intArg(dst.size-from-len(chunk)))
	}
	return ""
}
