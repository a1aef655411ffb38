package programs

import (
	"cmp"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/countmin"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/cms"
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

const (
	// countersPerElementCost is the number of counters that can be summed in the time it takes to store a set element.
	countersPerElementCost = 32
	// maxRepeatedCounters limits the counters of the sources that CMS.MERGE names more than once.
	maxRepeatedCounters = 1 << 28
)

// cmsTerm is a source of CMS.MERGE and its weight.
type cmsTerm struct {
	*storedSketch
	weight int64
}

// cmsMerge stores nothing until the result is complete, because the last counter may still overflow.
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
	counters := (dst.size - countmin.HeaderBytes) / countmin.CounterBytes
	if (len(keys)-len(distinctKeys(keys)))*counters > maxRepeatedCounters {
		return errRepeatedInputs
	}
	t.Mode().RestartIfLarge(len(terms) * counters / countersPerElementCost)
	result := newLargeString(dst.size)
	defer result.release()
	if !sumTotals(result.bytes, terms) || !sumCounters(t, result.bytes, terms) {
		return errCMSOverflow
	}
	writeSketch(t, dst.key, result.bytes)
	return ""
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

// sumTotals writes the header of the result. It returns false if the total is out of range.
func sumTotals(result []byte, terms []cmsTerm) bool {
	var total countmin.Sum
	for _, term := range terms {
		if !total.Add(countmin.Sketch(term.head).Total(), term.weight) {
			return false
		}
	}
	first := countmin.Sketch(terms[0].head)
	copy(result, countmin.Header(first.Width(), first.Depth(), uint64(total)))
	return total >= 0
}

// sumCounters writes the counters of the result, one chunk at a time. It returns false if a counter is out of range.
func sumCounters(t *saga.Tx, result []byte, terms []cmsTerm) bool {
	sums := make(countmin.Sums, min(t.Env().Chunks.BytesPerStep, len(result))/countmin.CounterBytes)
	for from, to := countmin.HeaderBytes, 0; from < len(result); from = to {
		to = min(from+len(sums)*countmin.CounterBytes, len(result))
		sums = sums[:(to-from)/countmin.CounterBytes]
		clear(sums)
		for _, term := range terms {
			if !sums.Add(term.chunk(t, from, to), term.weight) {
				return false
			}
		}
		if !sums.Encode(result[from:]) {
			return false
		}
	}
	return true
}
