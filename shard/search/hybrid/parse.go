package hybrid

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/option"
	"github.com/troupedb/troupe/shard/search/pipeline"
	"github.com/troupedb/troupe/shard/search/query"
	"github.com/troupedb/troupe/shard/search/schema"
)

// These defaults are those of RediSearch.
const (
	defaultK, defaultWindow, defaultLimit = 10, 20, 10
	defaultConstant                       = 60
	defaultAlpha, defaultBeta             = 0.3, 0.7
)

// maxWindow limits the length of a ranking.
const maxWindow = 1_000_000

const errDialect reply.Error = "DIALECT is not supported in FT.HYBRID or any of its subqueries"

// parser collects the clauses of a command. The queries are compiled afterward, because PARAMS follows them.
type parser struct {
	option.Scanner
	fusion
	def     *schema.Index
	options call.Options
	builder *pipeline.Builder
	given   map[string]bool // the keywords so far

	queries   [searches]string // the text query, and the filter for the vectors
	aliases   [fused + 1]string
	vector    query.Vector
	parameter string // holds the vector
	window    int
}

// Parse is the call.Parser of FT.HYBRID.
func Parse(def *schema.Index, args [][]byte, env call.Env) (call.Call, error) {
	p := &parser{
		Scanner: option.Scanner{Args: args, Pos: 2},
		fusion:  fusion{weights: [...]float64{defaultAlpha, defaultBeta}, constant: defaultConstant},
		def:     def, options: call.NewOptions(def, env), builder: pipeline.NewBuilder(def), given: map[string]bool{},
		queries: [...]string{byVector: "*"}, vector: query.Vector{K: defaultK}, window: defaultWindow,
	}
	p.options.Dialect = max(p.options.Dialect, 2)
	for _, step := range []func() error{
		p.parseSearch, p.parseVector, p.parseVectorOptions, p.parseRest, p.check, p.compileText, p.compileVector,
	} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return p.build(env.RESP3)
}

// next consumes and notes the next argument if it is one of the keywords. Otherwise it returns "".
func (p *parser) next(keywords ...string) string {
	i := slices.IndexFunc(keywords, func(keyword string) bool { return option.Is(p.Peek(), keyword) })
	if i < 0 {
		return ""
	}
	p.Pos++
	p.given[keywords[i]] = true
	return keywords[i]
}

func (p *parser) parseSearch() (err error) {
	p.Accept("2") // The number of searches is optional.
	keyword := p.next("SEARCH")
	if keyword == "" || p.Len() == 0 {
		return reply.Error("SEARCH argument is required")
	}
	p.queries[byText], err = p.Text()
	for err == nil && p.Len() > 0 {
		keyword = p.Keyword()
		switch keyword {
		case "VSIM":
			return nil
		case "SCORER":
			_, err = p.options.Parse(keyword, &p.Scanner)
		case "YIELD_SCORE_AS":
			err = p.parseValue(&p.Scanner, keyword, byText)
		case "DIALECT":
			err = errDialect
		default:
			err = option.Errorf("Unknown argument `%s` in SEARCH", p.Last())
		}
	}
	return cmp.Or[error](err, reply.Error("VSIM argument is required"))
}

func (p *parser) parseVector() error {
	if p.Len() < 2 {
		return option.Bad("VSIM", option.ErrMissing)
	}
	name, isField := bytes.CutPrefix(p.Args[p.Pos], []byte("@"))
	parameter, isParameter := bytes.CutPrefix(p.Args[p.Pos+1], []byte("$"))
	p.Pos += 2
	f := p.def.Field(string(name))
	switch {
	case !isField:
		return reply.Error("Missing @ prefix for vector field name")
	case f == nil || f.Type != schema.Vector:
		return option.Errorf("Expected a VECTOR field `%s`", name)
	case !isParameter:
		return reply.Error("Invalid vector argument, expected a parameter name starting with $")
	}
	p.vector.Field, p.parameter, p.metric = f.Number, string(parameter), f.Vector.Metric
	return nil
}

// parseVectorOptions reads each option at most once, because a second FILTER belongs to the pipeline.
func (p *parser) parseVectorOptions() (err error) {
	remaining := []string{"KNN", "RANGE", "FILTER", "SHARD_K_RATIO", "YIELD_SCORE_AS"}
	for err == nil {
		keyword := p.next(remaining...)
		remaining = slices.DeleteFunc(remaining, func(other string) bool { return other == keyword })
		switch keyword {
		case "":
			return nil
		case "KNN":
			err = p.parseBlock(keyword, byVector, "K", "EF_RUNTIME", "SHARD_K_RATIO", "YIELD_SCORE_AS")
		case "RANGE":
			err = p.parseBlock(keyword, byVector, "RADIUS", "EPSILON", "YIELD_SCORE_AS")
		case "FILTER":
			err = p.parseFilter()
		default:
			err = p.parseValue(&p.Scanner, keyword, byVector)
		}
	}
	return err
}

// parseFilter reads either a query, or a count that is followed by a query and its options.
func (p *parser) parseFilter() error {
	count, err := p.Int(1, math.MaxInt)
	switch {
	case err == option.ErrMissing:
		return reply.Error("Missing argument count for FILTER")
	case err != nil:
		p.queries[byVector] = string(p.Last())
		return nil
	case count > p.Len():
		return option.Errorf("Not enough arguments in FILTER, specified %d but provided only %d", count, p.Len())
	}
	p.queries[byVector], _ = p.Text()
	return p.parsePairs(count-1, "FILTER", byVector, "POLICY", "BATCH_SIZE")
}

// parseRest reads the clauses after the two searches.
func (p *parser) parseRest() (err error) {
	for err == nil && p.Len() > 0 {
		keyword, known := p.Keyword(), true
		switch keyword {
		case "COMBINE":
			err = p.parseCombine()
		case "PARAMS", "TIMEOUT", "FORMAT":
			known, err = p.options.Parse(keyword, &p.Scanner)
		case "NOSORT": // The rows have the order of their scores anyway.
		case "DIALECT":
			err = errDialect
		case "WITHCURSOR", "EXPLAINSCORE":
			err = option.Unsupported(keyword + " in FT.HYBRID")
		default:
			known, err = p.builder.Parse(keyword, &p.Scanner)
		}
		if !known {
			return option.Errorf("%s: Unknown argument", p.Last())
		}
		p.given[keyword] = true
	}
	return err
}

func (p *parser) parseCombine() (err error) {
	method := p.next("RRF", "LINEAR")
	switch {
	case p.given["COMBINE"]:
		return reply.Error("Duplicate COMBINE argument")
	case method == "RRF":
		err = p.parseBlock(method, fused, "CONSTANT", "WINDOW", "YIELD_SCORE_AS")
	case method == "LINEAR":
		p.isLinear = true
		err = p.parseBlock(method, fused, "ALPHA", "BETA", "WINDOW", "YIELD_SCORE_AS")
	default:
		return reply.Error("COMBINE: Invalid value for argument")
	}
	if err == nil && option.Is(p.Peek(), "YIELD_SCORE_AS") {
		return p.parseValue(&p.Scanner, p.Keyword(), fused)
	}
	return err
}

// parseBlock reads a count and that many arguments; see parsePairs.
func (p *parser) parseBlock(block string, score int, names ...string) error {
	count, err := p.Count()
	switch {
	case err != nil:
		return reply.Error("Invalid argument count: expected an unsigned integer")
	case count > p.Len():
		return option.Errorf("Expected arguments %d, but %d were provided", count, p.Len())
	}
	return p.parsePairs(count, block, score, names...)
}

// parsePairs reads count arguments, which must be some of the names and their values.
func (p *parser) parsePairs(count int, block string, score int, names ...string) (err error) {
	s := option.Scanner{Args: p.Args[p.Pos:][:count]}
	p.Pos += count
	for err == nil && s.Len() > 0 {
		name := s.Keyword()
		switch {
		case !slices.Contains(names, name):
			return option.Errorf("Unknown argument `%s` in %s", s.Last(), block)
		case p.given[name] && name != "YIELD_SCORE_AS":
			return option.Errorf("Duplicate %s argument", name)
		}
		p.given[name] = true
		err = p.parseValue(&s, name, score)
	}
	return err
}

// parseValue reads the value of an option. YIELD_SCORE_AS names the given score.
func (p *parser) parseValue(s *option.Scanner, name string, score int) (err error) {
	if s.Len() == 0 {
		return option.Errorf("Missing value for %s", name)
	}
	switch name {
	case "YIELD_SCORE_AS":
		if p.aliases[score] != "" {
			return option.Errorf("Duplicate %s argument", name)
		}
		p.aliases[score], err = s.Text()
	case "POLICY":
		p.vector.Policy = policies[s.Keyword()]
		if p.vector.Policy == query.AutomaticPolicy {
			return reply.Error("POLICY: Invalid value for argument")
		}
	default:
		err = p.parseNumber(s, name)
	}
	if err != nil {
		return option.Errorf("Invalid %s value", name)
	}
	return nil
}

var policies = map[string]query.Policy{"ADHOC": query.BruteForce, "BATCHES": query.Batches}

// parseNumber reads the value of a numeric option. BATCH_SIZE and SHARD_K_RATIO are only checked.
func (p *parser) parseNumber(s *option.Scanner, name string) (err error) {
	const positive, finite = math.SmallestNonzeroFloat64, math.MaxFloat64
	switch name {
	case "K":
		p.vector.K, err = s.Int(1, math.MaxInt)
	case "EF_RUNTIME":
		p.vector.EF, err = s.Int(1, math.MaxInt)
	case "WINDOW":
		p.window, err = s.Int(1, maxWindow)
	case "BATCH_SIZE":
		_, err = s.Int(1, math.MaxInt)
	case "SHARD_K_RATIO":
		_, err = floatBetween(s, positive, 1)
	case "RADIUS":
		p.vector.Radius, err = floatBetween(s, 0, math.Inf(1))
	case "EPSILON":
		p.vector.Epsilon, err = floatBetween(s, positive, finite)
	case "CONSTANT":
		p.constant, err = floatBetween(s, 0, finite)
	case "ALPHA":
		p.weights[byText], err = floatBetween(s, -finite, finite)
	case "BETA":
		p.weights[byVector], err = floatBetween(s, -finite, finite)
	}
	return err
}

func floatBetween(s *option.Scanner, low, high float64) (float64, error) {
	x, err := s.Float()
	if x < low || x > high {
		return 0, option.ErrRange
	}
	return x, err
}

// check looks for options that require or exclude each other.
func (p *parser) check() error {
	switch given := p.given; {
	case given["KNN"] && given["RANGE"]:
		return reply.Error("RANGE is not allowed with KNN")
	case given["KNN"] && !given["K"]:
		return reply.Error("Missing required argument K")
	case given["RANGE"] && !given["RADIUS"]:
		return reply.Error("Missing required argument RADIUS")
	case given["RANGE"] && (given["POLICY"] || given["BATCH_SIZE"]):
		return reply.Error("hybrid query attributes were sent for a non-hybrid query")
	case given["BATCH_SIZE"] && p.vector.Policy == query.BruteForce:
		return reply.Error("'batch size' is irrelevant for the selected policy")
	case given["ALPHA"] && !given["BETA"]:
		return reply.Error("Missing value for BETA")
	case given["BETA"] && !given["ALPHA"]:
		return reply.Error("Missing value for ALPHA")
	case given["NOSORT"] && given["SORTBY"]:
		return reply.Error("NOSORT is not allowed with SORTBY")
	}
	return nil
}
