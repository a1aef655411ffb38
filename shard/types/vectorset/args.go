package vectorset

import (
	"fmt"
	"strings"

	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/data/vector"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// maxEF is the highest value of the EF options, as in Redis.
const maxEF = 1_000_000

const (
	errVector reply.Error = "ERR invalid vector specification"
	errEF     reply.Error = "ERR invalid EF"
)

// errArity is for the mistakes that Redis reports as a wrong number of arguments, although the arity allows them.
func errArity(c *engine.Ctx) reply.Error {
	return reply.Error("ERR wrong number of arguments for '" + strings.ToUpper(c.Name) + "' command")
}

func errDimension(got, want int) reply.Error {
	return reply.Error(fmt.Sprintf("ERR Vector dimension mismatch - got %d but set has %d", got, want))
}

func errInputDimension(got, want int) reply.Error {
	return reply.Error(fmt.Sprintf("ERR Input dimension mismatch for projection - got %d but projection expects %d",
		got, want))
}

// arguments holds the arguments that have not been parsed yet.
type arguments [][]byte

// next consumes one argument.
func (a *arguments) next() []byte {
	first := (*a)[0]
	*a = (*a)[1:]
	return first
}

// flag consumes a keyword if it comes next, and reports whether it did.
func (a *arguments) flag(keyword string) bool {
	found := len(*a) > 0 && engine.IsKeyword((*a)[0], keyword)
	if found {
		a.next()
	}
	return found
}

// option is like flag for a keyword that is followed by a value.
func (a *arguments) option(keyword string) bool { return len(*a) > 1 && a.flag(keyword) }

// integer consumes an integer between low and high into n. It returns err if the argument is anything else.
func (a *arguments) integer(n *int, low, high int, err reply.Error) reply.Error {
	parsed, ok := num.ParseInt(a.next())
	if !ok || parsed < int64(low) || parsed > int64(high) {
		return err
	}
	*n = int(parsed)
	return ""
}

// vector consumes "FP32 bytes" or "VALUES count value …".
func (a *arguments) vector() (values []float32, ok bool) {
	if a.option("FP32") {
		return vector.ParseFloats(a.next())
	}
	var dim int
	if !a.option("VALUES") || a.integer(&dim, 1, min(vector.MaxDim, len(*a)-1), errVector) != "" {
		return nil, false
	}
	values = make([]float32, dim)
	for i := range values {
		value, ok := num.ParseFloat(a.next())
		if !ok {
			return nil, false
		}
		values[i] = float32(value)
	}
	return values, true
}
