package suggestion

import (
	"cmp"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/completion"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/option"
)

var sugaddSpec = command.Spec{
	Name:       "ft.sugadd",
	Number:     955,
	Group:      command.GroupModule,
	Module:     command.SearchModule,
	Since:      "1.0.0",
	Summary:    "Adds a string to a suggestion dictionary, or changes its score",
	Complexity: "O(L) for a string of length L",
	Arity:      -4,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        command.CatWrite | command.CatSearch,
	Keys:       keySpecs,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "string", Type: command.ArgString},
		{Name: "score", Type: command.ArgDouble},
		{Name: "incr", Type: command.ArgPureToken, Token: "INCR", Optional: true},
		{Name: "payload", Type: command.ArgString, Token: "PAYLOAD", Optional: true},
	},
}

const (
	maxAddArgs = 7

	errScore reply.Error = "ERR invalid score"
)

// addOptions holds the options of FT.SUGADD.
type addOptions struct {
	increments bool
	payload    []byte // If it is empty, an entry keeps its payload.
}

func sugadd(c *engine.Ctx) {
	var o addOptions
	if err := o.parse(c.Args); err != nil {
		c.Out.Error(reply.Error(err.Error()))
		return
	}
	d, ok := find(c)
	if !ok {
		return
	}
	text := c.Args[2]
	old, _ := d.get(text)
	number, ok := num.ParseFloat(c.Args[3])
	score := float32(number)
	// The module reports no error in these cases, and still creates the key.
	isIgnored := score == 0 || !completion.ValidText(text)
	if o.increments {
		score += old.Score
	}
	if !ok || isNaN(score) {
		c.Out.Error(errScore)
		return
	}
	if c.ExceedsBudget(len(old.Payload) / bytesPerElement) { // The journal and the log copy it.
		return
	}
	if d == missing {
		d = newDictionary(c.KS)
		c.KS.PutObject(&c.Key, 0, d, 0)
	}
	if !isIgnored {
		d.set(text, score, cmp.Or(string(o.payload), old.Payload))
	}
	c.Changed(noEvent, "")
	c.Out.Int(int64(d.trie.Len()))
}

func (o *addOptions) parse(args [][]byte) (err error) {
	if len(args) > maxAddArgs {
		return errArity("FT.SUGADD")
	}
	s := option.Scanner{Args: args[4:]}
	for s.Len() > 0 {
		keyword := s.Keyword()
		switch keyword {
		case "INCR":
			o.increments = true
		case "PAYLOAD":
			o.payload, err = s.Bytes()
			if err != nil {
				return option.Errorf("Invalid payload: %v", err)
			}
		default:
			return option.Errorf("Unknown argument `%.512s`", s.Last())
		}
	}
	return nil
}
