package suggestion

import (
	"math"
	"slices"
	"unicode/utf8"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/completion"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/option"
)

var suggetSpec = command.Spec{
	Name:       "ft.sugget",
	Number:     957,
	Group:      command.GroupModule,
	Module:     command.SearchModule,
	Since:      "1.0.0",
	Summary:    "Returns the best completions of a prefix in a suggestion dictionary",
	Complexity: "O(N*log(N)) at worst for N strings, but usually proportional to the number of results",
	Arity:      -3,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatRead | command.CatSearch,
	Keys:       keySpecs,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "prefix", Type: command.ArgString},
		{Name: "fuzzy", Type: command.ArgPureToken, Token: "FUZZY", Optional: true},
		{Name: "withscores", Type: command.ArgPureToken, Token: "WITHSCORES", Optional: true},
		{Name: "withpayloads", Type: command.ArgPureToken, Token: "WITHPAYLOADS", Optional: true},
		{Name: "max", Type: command.ArgInteger, Token: "MAX", Optional: true},
		{Name: "trim", Type: command.ArgPureToken, Token: "TRIM", Optional: true},
	},
}

// These numbers are those of the module.
const (
	maxGetArgs     = 10
	maxPrefixBytes = 199
	maxPrefixRunes = 99
	defaultMax     = 5
	trimRatio      = 10 // TRIM omits the results whose scores are below the best one by more than this factor.
)

const (
	errPrefixBytes reply.Error = "Invalid query length"
	errPrefixRunes reply.Error = "Invalid query"
)

// getOptions holds the arguments of FT.SUGGET.
type getOptions struct {
	completion.Query
	withScores, withPayloads, trims bool
}

func sugget(c *engine.Ctx) {
	var o getOptions
	if err := o.parse(c.Args); err != nil {
		c.Out.Error(reply.Error(err.Error()))
		return
	}
	d, ok := find(c)
	if !ok {
		return
	}
	if d != missing && utf8.RuneCountInString(o.Prefix) > maxPrefixRunes {
		c.Out.Error(errPrefixRunes)
		return
	}
	searcher := engine.Scratch[completion.Searcher](c)
	defer searcher.Reset()
	results, ok := searcher.Search(&d.trie, o.Query, c)
	if !ok {
		return
	}
	if o.trims && len(results) > 0 && results[0].Score > 0 {
		least := results[0].Score / trimRatio
		results = slices.DeleteFunc(results, func(e completion.Entry) bool { return e.Score < least })
	}
	if o.withPayloads && c.ExceedsBudget(payloadBytes(results)/bytesPerElement) {
		return
	}
	o.write(c.Out, results)
}

func payloadBytes(entries []completion.Entry) (n int) {
	for _, e := range entries {
		n += len(e.Payload)
	}
	return n
}

func (o *getOptions) parse(args [][]byte) (err error) {
	if len(args) > maxGetArgs {
		return errArity("FT.SUGGET")
	}
	if len(args[2]) > maxPrefixBytes {
		return errPrefixBytes
	}
	o.Prefix, o.Max = string(args[2]), defaultMax
	s := option.Scanner{Args: args[3:]}
	for s.Len() > 0 {
		keyword := s.Keyword()
		switch keyword {
		case "FUZZY":
			o.Fuzzy = true
		case "WITHSCORES":
			o.withScores = true
		case "WITHPAYLOADS":
			o.withPayloads = true
		case "TRIM":
			o.trims = true
		case "OPTIMIZE": // The module accepts this undocumented option.
		case "MAX":
			o.Max, err = s.Int(1, math.MaxUint32)
			if err != nil {
				return option.Errorf("MAX: %v", err)
			}
		default:
			return option.Errorf("Unrecognized argument: %.512s", s.Last())
		}
	}
	return nil
}

func (o *getOptions) write(w *reply.Writer, results []completion.Entry) {
	width := 1
	if o.withScores {
		width++
	}
	if o.withPayloads {
		width++
	}
	w.Array(width * len(results))
	for _, e := range results {
		w.BulkString(e.Text)
		if o.withScores {
			w.Double(float64(e.Score))
		}
		switch {
		case o.withPayloads && e.Payload == "":
			w.Null()
		case o.withPayloads:
			w.BulkString(e.Payload)
		}
	}
}
