package generic

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types"
)

var objectSpec = command.Spec{
	Name:       "object",
	Number:     143,
	Group:      command.GroupGeneric,
	Since:      "2.2.3",
	Summary:    "Groups the subcommands that inspect how a value is stored",
	Complexity: "Depends on the subcommand",
	Arity:      -2,
	Route:      command.RouteLocal,
	Subs: []*command.Spec{
		&objectEncodingSpec,
		&objectFreqSpec,
		&ObjectHelpSpec,
		&objectIdletimeSpec,
		&objectRefcountSpec,
	},
}

var objectEncodingSpec = command.Spec{
	Name:       "encoding",
	Number:     144,
	Group:      command.GroupGeneric,
	Since:      "2.2.3",
	Summary:    "Returns the encoding of a key's value",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.ReadOnly | command.Nondeterministic,
	ACL:        command.CatKeyspace,
	Keys: []command.KeySpec{
		{Access: command.RO, Begin: command.Begin{Index: 2}, Find: command.Find{Step: 1}},
	},
	Tips:  []string{"nondeterministic_output"},
	Route: command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
	},
}

var objectFreqSpec = command.Spec{
	Name:       "freq",
	Number:     145,
	Group:      command.GroupGeneric,
	Since:      "4.0.0",
	Summary:    "Returns a key's LFU access counter",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.ReadOnly | command.Nondeterministic,
	ACL:        command.CatKeyspace,
	Keys: []command.KeySpec{
		{Access: command.RO, Begin: command.Begin{Index: 2}, Find: command.Find{Step: 1}},
	},
	Tips:  []string{"nondeterministic_output"},
	Route: command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
	},
}

var objectIdletimeSpec = command.Spec{
	Name:       "idletime",
	Number:     147,
	Group:      command.GroupGeneric,
	Since:      "2.2.3",
	Summary:    "Returns the number of seconds since a key was last accessed",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.ReadOnly | command.Nondeterministic,
	ACL:        command.CatKeyspace,
	Keys: []command.KeySpec{
		{Access: command.RO, Begin: command.Begin{Index: 2}, Find: command.Find{Step: 1}},
	},
	Tips:  []string{"nondeterministic_output"},
	Route: command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
	},
}

var objectRefcountSpec = command.Spec{
	Name:       "refcount",
	Number:     148,
	Group:      command.GroupGeneric,
	Since:      "2.2.3",
	Summary:    "Returns the reference count of a key's value",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.ReadOnly | command.Nondeterministic,
	ACL:        command.CatKeyspace,
	Keys: []command.KeySpec{
		{Access: command.RO, Begin: command.Begin{Index: 2}, Find: command.Find{Step: 1}},
	},
	Tips:  []string{"nondeterministic_output"},
	Route: command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
	},
}

// ObjectHelpSpec is the spec of OBJECT HELP. The command has no key, so its handler is in package programs.
var ObjectHelpSpec = command.Spec{
	Name:       "help",
	Number:     146,
	Group:      command.GroupGeneric,
	Since:      "6.2.0",
	Summary:    "Describes the OBJECT subcommands",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.Loading | command.Stale,
	ACL:        command.CatKeyspace,
	Route:      command.RouteSaga,
}

const (
	errLFU   reply.Error = "ERR An LFU maxmemory policy is selected, idle time not tracked. " + policySwitchNote
	errNoLFU reply.Error = "ERR An LFU maxmemory policy is not selected, access frequency not tracked. " +
		policySwitchNote

	policySwitchNote = "Please note that when switching between policies at runtime LRU and LFU data will take some " +
		"time to adjust."
)

// maxEmbedded is the maximum total length, in bytes, of a key and a string that Redis stores with the embstr encoding.
const maxEmbedded = 41

// peekOrNull returns the key's record without counting an access. If the key does not exist, it replies with null.
func peekOrNull(c *engine.Ctx) (r data.Ref, ok bool) {
	if r = c.KS.Peek(&c.Key); r == 0 {
		c.Out.Null()
	}
	return r, r != 0
}

func objectEncoding(c *engine.Ctx) {
	if r, ok := peekOrNull(c); ok {
		c.Out.BulkString(Encoding(c, r))
	}
}

// Encoding returns what OBJECT ENCODING reports for a key's record.
func Encoding(c *engine.Ctx, r data.Ref) string {
	switch {
	case c.KS.Kind(r) != keyspace.String:
		return types.Of(c.KS.Kind(r)).Encoding(c.KS, r)
	case c.KS.IsInt(r):
		return "int"
	case c.KS.IsEdited(r) || len(c.KS.Arena.Key(r))+len(c.KS.Arena.Val(r)) > maxEmbedded:
		return "raw"
	}
	return "embstr"
}

func objectIdletime(c *engine.Ctx) {
	r, ok := peekOrNull(c)
	switch {
	case !ok:
	case c.Cfg.LFU:
		c.Out.Error(errLFU)
	default:
		c.Out.Int(c.KS.IdleSeconds(r))
	}
}

func objectFreq(c *engine.Ctx) {
	r, ok := peekOrNull(c)
	switch {
	case !ok:
	case !c.Cfg.LFU:
		c.Out.Error(errNoLFU)
	default:
		c.Out.Int(int64(c.KS.Frequency(r)))
	}
}

// objectRefcount replies with 1 for every key, because keys never share a value.
func objectRefcount(c *engine.Ctx) {
	if _, ok := peekOrNull(c); ok {
		c.Out.Int(1)
	}
}
