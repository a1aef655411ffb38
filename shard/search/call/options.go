package call

import (
	"cmp"
	"math"
	"time"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/index"
	"github.com/troupedb/troupe/shard/search/lexicon"
	"github.com/troupedb/troupe/shard/search/option"
	"github.com/troupedb/troupe/shard/search/query"
	"github.com/troupedb/troupe/shard/search/schema"
)

// queryPosition is that of the query in a command. Errors count arguments from there.
const queryPosition = 2

// Options holds the options that the query commands have in common.
type Options struct {
	query.Options
	Timeout time.Duration
	// Request has the options that concern matching and scoring, but no query, order or limit.
	Request index.Request

	Settings *Settings

	def                     *schema.Index
	hasDialect, wantsExpand bool
}

// NewOptions returns the defaults for an index.
func NewOptions(def *schema.Index, env Env) Options {
	s := cmp.Or(env.Settings, &DefaultSettings)
	return Options{
		Options: query.Options{Dialect: s.Dialect}, Timeout: s.Timeout, Settings: s, def: def,
		Request: index.Request{
			Scorer: s.Scorer, TanhFactor: s.TanhFactor, MinAffix: s.MinPrefix,
			Synonyms: lexicon.SynonymsOf(env.Definitions, def.Name),
		},
	}
}

// Parse reads the values of the option whose keyword s has just returned. If that is not a common option, it reads
// nothing and returns false.
func (o *Options) Parse(keyword string, s *option.Scanner) (known bool, err error) {
	switch keyword {
	case "PARAMS":
		err = o.parseParams(s)
	case "DIALECT":
		err = o.parseDialect(s)
	case "TIMEOUT":
		err = o.parseTimeout(s)
	case "FORMAT":
		err = o.parseFormat(s)
	case "SCORER", "LANGUAGE", "EXPANDER", "PAYLOAD":
		err = o.parseWord(keyword, s)
	case "INKEYS", "INFIELDS":
		err = option.Bad(keyword, o.parseRestriction(keyword, s))
	case "SLOP":
		o.Request.Slop, err = s.Int(math.MinInt32, math.MaxInt32)
		o.Request.HasSlop, err = o.Request.Slop >= 0, option.Bad(keyword, err)
	case "INORDER":
		o.Request.InOrder = true
	case "VERBATIM":
		o.Request.Verbatim = true
	case "NOSTOPWORDS":
		o.NoStopWords = true
	case "WITHCOUNT", "WITHOUTCOUNT": // The count is always exact.
	case "BM25STD_TANH_FACTOR":
		o.Request.TanhFactor, err = s.Int(1, MaxTanhFactor)
		err = option.Bad(keyword, err)
	case "EXPLAINSCORE": // Only FT.SEARCH has WITHSCORES, and it handles this option itself.
		err = errExplainScore
	default:
		return false, nil
	}
	return true, err
}

// UnknownArgument returns the error for the argument that s has just returned. s must scan a whole command.
func UnknownArgument(s *option.Scanner) error {
	return option.Errorf("Unknown argument `%s` at position %d for <main>", s.Last(), s.Pos-1-queryPosition)
}

func (o *Options) parseParams(s *option.Scanner) error {
	list, err := s.List()
	switch {
	case err != nil:
		return option.Bad("PARAMS", err)
	case o.Params != nil:
		return reply.Error("Multiple PARAMS are not allowed. Parameters can be defined only once")
	case len(list) == 0 || len(list)%2 != 0:
		return reply.Error("Parameters must be specified in PARAM VALUE pairs")
	}
	o.Params = make(map[string][]byte, len(list)/2)
	for ; len(list) > 0; list = list[2:] {
		if _, exists := o.Params[string(list[0])]; exists {
			return option.Errorf("Duplicate parameter `%s`", list[0])
		}
		o.Params[string(list[0])] = list[1]
	}
	return nil
}

func (o *Options) parseDialect(s *option.Scanner) (err error) {
	o.Dialect, err = s.Int(1, MaxDialect)
	switch {
	case err == option.ErrMissing:
		return reply.Error("Need an argument for DIALECT")
	case err != nil:
		return option.Errorf("DIALECT requires a non negative integer >=1 and <= %d", MaxDialect)
	}
	o.hasDialect = true
	return nil
}

func (o *Options) parseTimeout(s *option.Scanner) error {
	milliseconds, err := s.Count()
	switch {
	case err == option.ErrMissing:
		return reply.Error("Need argument for TIMEOUT")
	case err != nil:
		return reply.Error("TIMEOUT requires a non negative integer")
	}
	o.Timeout = time.Duration(min(milliseconds, math.MaxInt32)) * time.Millisecond
	return nil
}

func (o *Options) parseFormat(s *option.Scanner) error {
	format, err := s.Bytes()
	switch {
	case err != nil:
		return reply.Error("Need an argument for FORMAT")
	case !option.Is(format, "STRING") && !option.Is(format, "EXPAND"):
		return option.Errorf("FORMAT %s is not supported", format)
	}
	o.wantsExpand = option.Is(format, "EXPAND")
	return nil
}

// parseWord reads an option whose value is one string.
func (o *Options) parseWord(keyword string, s *option.Scanner) error {
	word, err := s.Bytes()
	if err != nil {
		return option.Bad(keyword, err)
	}
	switch keyword {
	case "SCORER":
		scorer, ok := index.ScorerNamed(string(word))
		if !ok {
			return option.Errorf("No such scorer %s", word)
		}
		o.Request.Scorer = scorer
	case "LANGUAGE":
		o.Request.Language, err = schema.ParseLanguage(word)
		if err == schema.ErrLanguage {
			return reply.Error("No such language")
		}
	case "EXPANDER":
		expander, ok := index.ExpanderNamed(string(word))
		if !ok {
			return option.Unsupported("EXPANDER " + string(word))
		}
		o.Request.Expander = expander
	case "PAYLOAD":
		o.Request.Payload = word
	}
	return err
}

// parseRestriction reads INKEYS or INFIELDS.
func (o *Options) parseRestriction(keyword string, s *option.Scanner) error {
	names, err := s.List()
	switch {
	case err != nil:
		return err
	case keyword == "INKEYS":
		o.Request.InKeys = make(map[string]struct{}, len(names))
		for _, name := range names {
			o.Request.InKeys[string(name)] = struct{}{}
		}
	case len(names) > 0:
		o.Request.InFields = []int{}
		for _, name := range names {
			if f := o.def.Field(string(name)); f != nil && f.Type == schema.Text {
				o.Request.InFields = append(o.Request.InFields, f.Number)
			}
		}
	}
	return nil
}
