package programs

import (
	"math"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/str"
)

var msetexSpec = command.Spec{
	Name:       "msetex",
	Number:     644,
	Group:      command.GroupString,
	Since:      "8.4.0",
	Summary:    "Sets multiple string keys atomically, with an optional condition and a common time to live",
	Complexity: "O(N), where N is the number of keys",
	Arity:      -4,
	Flags:      command.Write | command.DenyOOM | command.MovableKeys,
	ACL:        command.CatString,
	Keys: []command.KeySpec{
		{Access: command.OW | command.Update, Begin: command.Begin{Index: 1},
			Find: command.Find{ByCount: true, First: 1, Step: 2}},
	},
	Tips:  []string{"request_policy:multi_shard", "response_policy:all_succeeded"},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "numkeys", Type: command.ArgInteger},
		{Name: "data", Type: command.ArgBlock, Multiple: true, Args: []command.Arg{
			{Name: "key", Type: command.ArgKey},
			{Name: "value", Type: command.ArgString},
		}},
		{Name: "condition", Type: command.ArgOneOf, Optional: true, Args: []command.Arg{
			{Name: "nx", Type: command.ArgPureToken, Token: "NX"},
			{Name: "xx", Type: command.ArgPureToken, Token: "XX"},
		}},
		str.ExpireArgs("KEEPTTL"),
	},
}

const (
	errPairCount    reply.Error = "ERR invalid numkeys value"
	errMissingPairs reply.Error = "ERR wrong number of key-value pairs"
)

// msetexArgs holds the parsed arguments of MSETEX.
type msetexArgs struct {
	pairs           [][]byte // numkeys, followed by the keys and values
	nx, xx, keepTTL bool
	expire          str.ExpireOption
}

// msetex computes the expiry once, so that all keys expire at the same time even if their nodes' clocks differ.
func msetex(t *saga.Tx) {
	var a msetexArgs
	if errReply := a.parse(t.Args); errReply != "" {
		t.Out.Error(errReply)
		return
	}
	expiry, ok := a.expire.At(t, t.Cmd.FullName, t.Out)
	if !ok {
		return
	}
	if a.nx && countExisting(t, a.pairs) > 0 || a.xx && countExisting(t, a.pairs) < int64(len(a.pairs)/2) {
		t.Out.Int(0)
		return
	}
	name := "~set"
	if a.keepTTL || a.expire.Given() {
		name = "~setex"
	}
	steps := setAll(t, name, a.pairs)
	if a.expire.Given() {
		appendToEach(steps, num.AppendInt(nil, expiry))
	}
	t.DoAtPrepare(steps)
	t.Out.Int(1)
}

// appendToEach appends arg to the arguments of each step, which must all have the same number of arguments.
func appendToEach(steps []saga.Step, arg []byte) {
	all := make([][]byte, 0, len(steps)*(len(steps[0].Args)+1))
	for i := range steps {
		from := len(all)
		all = append(append(all, steps[i].Args...), arg)
		steps[i].Args = all[from:len(all):len(all)]
	}
}

func (a *msetexArgs) parse(args [][]byte) reply.Error {
	n, ok := num.ParseInt(args[1])
	if !ok || n < 1 || n > math.MaxInt32 {
		return errPairCount
	}
	if 2+2*n > int64(len(args)) {
		return errMissingPairs
	}
	a.pairs = args[1 : 2+2*n]
	for rest := args[2+2*n:]; len(rest) > 0; rest = rest[1:] {
		switch {
		case engine.IsKeyword(rest[0], "NX") && !a.xx:
			a.nx = true
		case engine.IsKeyword(rest[0], "XX") && !a.nx:
			a.xx = true
		case engine.IsKeyword(rest[0], "KEEPTTL") && !a.expire.Given():
			a.keepTTL = true
		case !a.keepTTL && a.expire.Parse(rest):
			rest = rest[1:]
		default:
			return reply.ErrSyntax
		}
	}
	return ""
}
