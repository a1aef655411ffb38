package programs

import (
	"math"
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// zsetOp is how ZUNION and the commands of its kind combine their inputs.
type zsetOp int

const (
	zsetUnion zsetOp = iota
	zsetInter
	zsetDiff
)

// zsetQuery is what one of these commands asks for:
// [destination] numkeys key… [WEIGHTS …] [AGGREGATE …] [WITHSCORES] [LIMIT n].
type zsetQuery struct {
	op        zsetOp
	numkeysAt int  // 2 where a destination comes before
	card      bool // the number of elements is wanted, not they

	inputs     []zsetInput
	aggregate  func(a, b float64) float64
	withScores bool
	limit      int64 // of card; 0: none
}

// zsetInput is a sorted set, or a set whose members all score 1.
type zsetInput struct {
	key    []byte
	size   int64
	isSet  bool // a set
	weight float64

	entries []byte // its elements as a step has replied with them, nil: they are at its shard

	repeat bool      // an earlier input has the same key, so this one is never read
	log    *scoreLog // shared by the inputs with this key, nil if there is only one
}

func (q *zsetQuery) stores() bool { return q.numkeysAt == 2 }

const (
	errWeight        reply.Error = "ERR weight value is not a float"
	errNegativeLimit reply.Error = "ERR LIMIT can't be negative"
)

func errNoInput(name string) reply.Error {
	return reply.Error("ERR at least 1 input key is needed for '" + name + "' command")
}

// parse reads the arguments in Redis's order: the inputs' types are looked at
// before the options. It writes the first error.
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
	return true
}

// option reads the option at words[0] and tells how many words it takes.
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

func zsetAggregate(arg []byte) func(a, b float64) float64 {
	switch {
	case engine.IsKeyword(arg, "SUM"):
		return zsetSum
	case engine.IsKeyword(arg, "MIN"):
		return zsetMin
	case engine.IsKeyword(arg, "MAX"):
		return zsetMax
	}
	return nil
}

// zsetSum calls the sum of both infinities 0.
func zsetSum(a, b float64) float64 {
	if sum := a + b; !math.IsNaN(sum) {
		return sum
	}
	return 0
}

// zsetMin and zsetMax keep a where b is not a number, and of two zeros a.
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

// measure learns what the inputs are, and writes the error if one is no set. If steps travel, small inputs are brought with
// the first round.
func (q *zsetQuery) measure(t *saga.Tx) (ok bool) {
	eager := t.Mode().Coordinated()
	cmd, name := t.Find("zcard"), zcardName
	if eager {
		cmd, name = t.Find("~zfew"), zfewName
	}
	steps := make([]saga.Step, 0, len(q.inputs)) // as t.Steps are measureSets'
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
	t.Do(steps)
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
		case v.IsError():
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

// sortInputs puts the smallest first, as the cheapest to begin with.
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

// The names of steps as their own first argument.
var (
	zcardName = []byte("ZCARD")
)
