// Package spelling implements FT.SPELLCHECK. Each part of an index reports the words that resemble those of the query,
// and the first part also reads the dictionaries.
package spelling

import (
	"time"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/index"
	"github.com/troupedb/troupe/shard/search/option"
	"github.com/troupedb/troupe/shard/search/query"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/search/text"
)

const (
	maxDistance = 4
	// maxCorrectedRunes is the length of the longest word that gets suggestions, as in Redis.
	maxCorrectedRunes = 100
)

// check implements call.Call.
type check struct {
	options  call.Options
	table    *keyspace.Definitions // see call.Env
	terms    []term
	distance int
	// The words of included dictionaries can be suggested, and those of excluded ones need no correction.
	included, excluded []string
}

// term is a word of the query, in lower case.
type term struct {
	word   string
	fields []int // see query.Node.TextFields
}

// Parse is the call.Parser of FT.SPELLCHECK.
func Parse(def *schema.Index, args [][]byte, env call.Env) (call.Call, error) {
	c := &check{options: call.NewOptions(def, env), table: env.Definitions, distance: 1}
	for s := (&option.Scanner{Args: args, Pos: 3}); s.Len() > 0; {
		if err := c.parseOption(s); err != nil {
			return nil, err
		}
	}
	c.options.NoStopWords = true
	q, err := query.Parse(def, string(args[2]), c.options.Options)
	if err != nil {
		return nil, err
	}
	c.addTerms(q.Root, nil)
	return c, nil
}

// parseOption reads an option. Like Redis, it skips an unknown argument.
func (c *check) parseOption(s *option.Scanner) (err error) {
	keyword := s.Keyword()
	switch keyword {
	case "DISTANCE":
		err = c.parseDistance(s)
	case "TERMS":
		err = c.parseDictionary(s)
	case "DIALECT", "PARAMS", "TIMEOUT":
		_, err = c.options.Parse(keyword, s)
	case "FULLSCOREINFO":
		err = option.Unsupported(keyword)
	}
	return err
}

func (c *check) parseDistance(s *option.Scanner) (err error) {
	c.distance, err = s.Int(1, maxDistance)
	switch {
	case err == option.ErrMissing:
		return reply.Error("DISTANCE arg is given but no DISTANCE comes after")
	case err != nil:
		return option.Errorf("bad distance given, distance must be a natural number between 1 to %d", maxDistance)
	}
	return nil
}

func (c *check) parseDictionary(s *option.Scanner) error {
	if s.Len() < 2 {
		return reply.Error("TERM arg is given but no TERM params comes after")
	}
	operation := s.Keyword()
	name, _ := s.Text()
	switch operation {
	case "INCLUDE":
		c.included = append(c.included, name)
	case "EXCLUDE":
		c.excluded = append(c.excluded, name)
	default:
		return reply.Error("bad format, exlude/include operation was not given") // Redis spells it this way.
	}
	return nil
}

func (c *check) addTerms(n *query.Node, fields []int) {
	if n.TextFields != nil {
		fields = n.TextFields
	}
	if n.Kind == query.Term {
		c.terms = append(c.terms, term{text.Lower(n.Text), fields})
	}
	for _, child := range n.Children {
		c.addTerms(child, fields)
	}
}

func (c *check) Requests() []*index.Request { return nil }
func (c *check) Timeout() time.Duration     { return c.options.Timeout }
