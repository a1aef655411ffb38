package explain

import (
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/index"
	"github.com/troupedb/troupe/shard/search/option"
	"github.com/troupedb/troupe/shard/search/pipeline"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/search/work"
)

// explanation is the call.Call for FT.EXPLAIN and FT.EXPLAINCLI. The first part prints the query, because the
// coordinator may have no shards, and therefore no synonyms.
type explanation struct {
	def       *schema.Index
	explained call.Call
	asLines   bool
}

// Parse is the call.Parser of FT.EXPLAIN, which has the options of either FT.SEARCH or FT.AGGREGATE.
func Parse(def *schema.Index, args [][]byte, env call.Env) (call.Call, error) {
	c, err := parseEither(def, args, env)
	return &explanation{def: def, explained: c}, err
}

// ParseCLI is the call.Parser of FT.EXPLAINCLI.
func ParseCLI(def *schema.Index, args [][]byte, env call.Env) (call.Call, error) {
	c, err := parseEither(def, args, env)
	return &explanation{def: def, explained: c, asLines: true}, err
}

// parseEither prefers the error of FT.SEARCH, unless that command does not know one of the options.
func parseEither(def *schema.Index, args [][]byte, env call.Env) (call.Call, error) {
	c, searchErr := call.ParseSearch(def, args, env)
	if searchErr == nil {
		return c, nil
	}
	c, err := pipeline.ParseAggregate(def, args, env)
	if err != nil && !strings.HasPrefix(searchErr.Error(), string(option.ErrUnknown)) {
		return nil, searchErr
	}
	return c, err
}

func (*explanation) Requests() []*index.Request { return nil }
func (e *explanation) Timeout() time.Duration   { return e.explained.Timeout() }

// A request is one of these operations.
const opIdle, opPrint = 0, 1

func (e *explanation) Coordinate(parts call.Parts, budget *work.Budget, out *reply.Writer) error {
	requests := slices.Repeat([][]byte{{opIdle}}, parts.Len())
	requests[0] = []byte{opPrint}
	responses, err := parts.Round(requests)
	if err != nil {
		return err
	}
	if !e.asLines {
		out.Bulk(responses[0])
		return nil
	}
	text := string(responses[0])
	out.Array(strings.Count(text, "\n") + 1)
	for line := range strings.SplitSeq(text, "\n") {
		out.Simple(line)
		if err := budget.Spend(1); err != nil {
			return err
		}
	}
	return nil
}

func (e *explanation) NewServer(r call.Reader) call.Server {
	return &printer{def: e.def, request: e.explained.Requests()[0], reader: r}
}

func (p *printer) Serve(request []byte, budget *work.Budget) ([]byte, error) {
	if !slices.Equal(request, []byte{opPrint}) {
		return nil, nil
	}
	err := p.reader.Inspect(func(x *index.Index) error {
		p.index, p.budget = x, budget
		p.query()
		return p.err
	})
	return p.out, err
}
