package programs

import (
	"bytes"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/types/zset"
)

var bzpopminSpec = command.Spec{
	Name:       "bzpopmin",
	Number:     16,
	Group:      command.GroupSortedSet,
	Since:      "5.0.0",
	Summary:    "Pops the lowest-scoring member of the first non-empty sorted set, blocking until one is available",
	Complexity: "O(log(N)), where N is the size of the sorted set",
	Arity:      -3,
	Flags:      command.Write | command.Blocking | command.Fast,
	ACL:        command.CatSortedSet,
	Keys: []command.KeySpec{
		{Access: command.RW | command.Access | command.Delete, Begin: command.Begin{Index: 1},
			Find: command.Find{Last: -2, Step: 1}},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey, Multiple: true},
		{Name: "timeout", Type: command.ArgDouble},
	},
	History: []command.Change{
		{Since: "6.0.0", Description: "`timeout` may be fractional."},
	},
}

var bzpopmaxSpec = command.Spec{
	Name:       "bzpopmax",
	Number:     15,
	Group:      command.GroupSortedSet,
	Since:      "5.0.0",
	Summary:    "Pops the highest-scoring member of the first non-empty sorted set, blocking until one is available",
	Complexity: "O(log(N)), where N is the size of the sorted set",
	Arity:      -3,
	Flags:      command.Write | command.Blocking | command.Fast,
	ACL:        command.CatSortedSet,
	Keys: []command.KeySpec{
		{Access: command.RW | command.Access | command.Delete, Begin: command.Begin{Index: 1},
			Find: command.Find{Last: -2, Step: 1}},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey, Multiple: true},
		{Name: "timeout", Type: command.ArgDouble},
	},
	History: []command.Change{
		{Since: "6.0.0", Description: "`timeout` may be fractional."},
	},
}

func bzpopmin(t *saga.Tx) { bzpop(t, zset.MinArg) }
func bzpopmax(t *saga.Tx) { bzpop(t, zset.MaxArg) }

func bzpop(t *saga.Tx, end string) {
	last := len(t.Args) - 1
	pop := zsetPop{step: "~zpop", keys: t.Args[1:last], end: end}
	pop.popOrBlock(t, last)
}

// zsetPop pops elements from the first of several sorted sets that is not empty.
type zsetPop struct {
	step  string // ~zpop or ~zmpop
	keys  [][]byte
	end   string // zset.MinArg or zset.MaxArg
	count []byte // the count for ~zmpop; nil for ~zpop
}

// try pops from the first key that exists, or writes that key's error. It reports whether it wrote a reply.
func (p *zsetPop) try(t *saga.Tx) bool {
	key, failed := firstNonEmpty(t, p.keys, "zcard")
	if key != nil {
		t.DoLast(saga.Step{Cmd: t.Find(p.step), Args: p.args(key), Key: 1})
	}
	return failed || key != nil
}

func (p *zsetPop) args(key []byte) [][]byte {
	args := [][]byte{[]byte(p.step), key, []byte(p.end), p.count}
	if p.count == nil {
		return args[:3]
	}
	return args
}

// popOrBlock pops, or blocks until one of the keys has an element. Argument i is the timeout.
func (p *zsetPop) popOrBlock(t *saga.Tx, i int) {
	timeout, ok := timeoutArg(t, i)
	if !ok || p.try(t) {
		return
	}
	if !canBlock(t) {
		t.Out.NullArray()
		return
	}
	saved := zsetPop{step: p.step, end: p.end, count: bytes.Clone(p.count)}
	blockOnKeys(t, p.keys, &saga.Blocked{
		Waiter:  &engine.Waiter{Kind: keyspace.SortedSet, Serve: t.Find(p.step), Args: saved.args},
		Timeout: timeout,
	})
}
