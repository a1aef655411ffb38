package programs

import (
	"math"
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// zsetOp selects how a sorted set operation combines its inputs.
type zsetOp int

const (
	zsetUnion zsetOp = iota
	zsetInter
	zsetDiff
)

// zsetQuery holds the parsed arguments of a sorted set operation:
//
//	[destination] numkeys key… [WEIGHTS …] [AGGREGATE …] [WITHSCORES] [LIMIT n]
type zsetQuery struct {
	op        zsetOp
	numkeysAt int  // index of numkeys: 2 if there is a destination, otherwise 1
	card      bool // reply with the number of elements only

	inputs     []zsetInput
	aggregate  func(a, b float64) float64
	counts     bool // AGGREGATE COUNT was given
	withScores bool
	limit      int64 // the LIMIT of ZINTERCARD; 0 means no limit
}

// zsetInput is one input of a sorted set operation. It is a sorted set, or a set whose members all have score 1.
type zsetInput struct {
	key    []byte
	size   int64
	isSet  bool
	weight float64
	// counted is set by AGGREGATE COUNT, which treats every score as 1.
	counted bool

	entries []byte // the elements as returned by a step; nil until fetched from the shard

	repeat bool      // an earlier input has the same key, so this input is never read
	log    *scoreLog // shared by all inputs with this key; nil if the key is not repeated
}

func (q *zsetQuery) stores() bool { return q.numkeysAt == 2 }

const (
	errWeight        reply.Error = "ERR weight value is not a float"
	errNegativeLimit reply.Error = "ERR LIMIT can't be negative"
)

func errNoInput(name string) reply.Error {
	return reply.Error("ERR at least 1 input key is needed for '" + name + "' command")
}

// parse parses the arguments and writes the first error. Like Redis, it checks the types of the inputs before the
// options.
func (q *zsetQuery) parse(t *saga.Tx) (ok bool) {
	n, ok := num.ParseInt(t.Args[q.numkeysAt])
	first := q.numkeysAt + 1
	switch {
	case !ok:
		t.Out.Error(reply.ErrNotInteger)
		return false
	case n < 1:
		t.Out.Error(errNoInput(t.Cmd.FullName))
		return false
	case n > int64(len(t.Args)-first):
		t.Out.Error(reply.ErrSyntax)
		return false
	}
	keys := t.Args[first : first+int(n)]
	repeats := hasRepeats(keys)
	switch { // repeated keys matter only where scores are aggregated
	case repeats && q.card:
		keys = distinctKeys(keys)
	case repeats && q.op == zsetDiff:
		keys = append(keys[:1:1], distinctKeys(keys[1:])...)
	}
	q.inputs = make([]zsetInput, len(keys))
	for i, key := range keys {
		q.inputs[i] = zsetInput{key: key, weight: 1}
	}
	if repeats {
		q.markRepeats()
	}
	if !q.measure(t) {
		return false
	}
	q.aggregate = zsetSum
	for i := first + int(n); i < len(t.Args); {
		used, errReply := q.parseOption(t.Args[i:])
		if errReply != "" {
			t.Out.Error(errReply)
			return false
		}
		i += used
	}
	for i := range q.inputs {
		q.inputs[i].counted = q.counts
	}
	return true
}

// parseOption parses the option at args[0] and returns the number of arguments that it consumed.
func (q *zsetQuery) parseOption(args [][]byte) (used int, errReply reply.Error) {
	combines := q.op != zsetDiff && !q.card
	switch {
	case combines && len(args) > len(q.inputs) && engine.IsKeyword(args[0], "WEIGHTS"):
		for i := range q.inputs {
			var ok bool
			if q.inputs[i].weight, ok = num.ParseFloat(args[1+i]); !ok {
				return 0, errWeight
			}
		}
		return 1 + len(q.inputs), ""
	case combines && len(args) > 1 && engine.IsKeyword(args[0], "AGGREGATE"):
		q.aggregate = zsetAggregate(args[1])
		if q.aggregate == nil {
			return 0, reply.ErrSyntax
		}
		q.counts = engine.IsKeyword(args[1], "COUNT")
		return 2, ""
	case !q.stores() && !q.card && engine.IsKeyword(args[0], "WITHSCORES"):
		q.withScores = true
		return 1, ""
	case q.card && len(args) > 1 && engine.IsKeyword(args[0], "LIMIT"):
		var ok bool
		if q.limit, ok = num.ParseInt(args[1]); !ok || q.limit < 0 {
			return 0, errNegativeLimit
		}
		return 2, ""
	}
	return 0, reply.ErrSyntax
}

var aggregateHistory = []command.Change{{Since: "8.8.0", Description: "Adds `AGGREGATE COUNT`."}}

func zsetAggregate(arg []byte) func(a, b float64) float64 {
	switch {
	case engine.IsKeyword(arg, "SUM"), engine.IsKeyword(arg, "COUNT"):
		return zsetSum
	case engine.IsKeyword(arg, "MIN"):
		return zsetMin
	case engine.IsKeyword(arg, "MAX"):
		return zsetMax
	}
	return nil
}

// zsetSum returns a+b, or 0 for the sum of +inf and -inf.
func zsetSum(a, b float64) float64 {
	if sum := a + b; !math.IsNaN(sum) {
		return sum
	}
	return 0
}

// zsetMin and zsetMax return a if b is NaN or if both are zeros.
func zsetMin(a, b float64) float64 {
	if b < a {
		return b
	}
	return a
}

func zsetMax(a, b float64) float64 {
	if b > a {
		return b
	}
	return a
}

// measure determines the type and size of each input, and writes the error if one is neither a set nor a sorted set.
// When steps may run on other nodes, it also fetches small inputs in the same round.
func (q *zsetQuery) measure(t *saga.Tx) (ok bool) {
	eager := t.Mode().Coordinated()
	cmd, name := t.Find("zcard"), zcardName
	if eager {
		cmd, name = t.Find("~zsmallentries"), zsmallEntriesName
	}
	steps := make([]saga.Step, 0, len(q.inputs)) // not t.Steps, because measureSets below reuses that buffer
	args := make([][]byte, 0, 3*len(q.inputs))
	for i := range q.inputs {
		if q.inputs[i].repeat {
			continue
		}
		from := len(args)
		if args = append(args, name, q.inputs[i].key); eager {
			args = append(args, maxEagerMembers)
		}
		steps = append(steps, saga.Step{Cmd: cmd, Args: args[from:len(args):len(args)], Key: 1})
	}
	fetchInputs(t, steps)
	for i := range q.inputs {
		in := &q.inputs[i]
		if in.repeat {
			in.size = in.log.size
			continue
		}
		resp := steps[0].Reply
		steps = steps[1:]
		v, _ := reply.Parse(resp)
		switch {
		case v.IsError(): // the key is not a sorted set, but it may be a set
			sets, ok := measureSets(t, [][]byte{in.key})
			if !ok {
				return false
			}
			in.isSet, in.size, in.entries = true, sets[0].size, sets[0].members
		case resp[0] == '*':
			in.size, in.entries = int64(v.Len/2), resp
		default:
			in.size = v.Int
		}
		if in.log != nil {
			in.log.size = in.size
		}
	}
	return true
}

// sortInputs orders the inputs by size, because starting with the smallest is cheapest. The sort must be stable, so
// that the first occurrence of a key stays ahead of its repeats.
func (q *zsetQuery) sortInputs() {
	slices.SortStableFunc(q.inputs, func(a, b zsetInput) int {
		switch {
		case a.size < b.size:
			return -1
		case a.size > b.size:
			return 1
		}
		return 0
	})
}

// zcardName is preallocated for use as the first argument of a step.
var (
	zcardName = []byte("ZCARD")
)
