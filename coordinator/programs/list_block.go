package programs

import (
	"bytes"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

var blpopSpec = command.Spec{
	Name:       "blpop",
	Number:     11,
	Group:      command.GroupList,
	Since:      "2.0.0",
	Summary:    "Pops the head of the first non-empty list, blocking until an element is available",
	Complexity: "O(N), where N is the number of keys",
	Arity:      -3,
	Flags:      command.Write | command.Blocking,
	ACL:        command.CatList,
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

var brpopSpec = command.Spec{
	Name:       "brpop",
	Number:     12,
	Group:      command.GroupList,
	Since:      "2.0.0",
	Summary:    "Pops the tail of the first non-empty list, blocking until an element is available",
	Complexity: "O(N), where N is the number of keys",
	Arity:      -3,
	Flags:      command.Write | command.Blocking,
	ACL:        command.CatList,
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

var blmoveSpec = command.Spec{
	Name:       "blmove",
	Number:     9,
	Group:      command.GroupList,
	Since:      "6.2.0",
	Summary:    "Blocking variant of LMOVE",
	Complexity: "O(1)",
	Arity:      6,
	Flags:      command.Write | command.DenyOOM | command.Blocking | command.Enqueues,
	ACL:        command.CatList,
	Keys: []command.KeySpec{
		{Access: command.RW | command.Access | command.Delete, Begin: command.Begin{Index: 1},
			Find: command.Find{Step: 1}},
		{Access: command.RW | command.Insert, Begin: command.Begin{Index: 2}, Find: command.Find{Step: 1}},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "source", Type: command.ArgKey},
		{Name: "destination", Type: command.ArgKey, KeySpec: 1},
		{Name: "wherefrom", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "left", Type: command.ArgPureToken, Token: "LEFT"},
			{Name: "right", Type: command.ArgPureToken, Token: "RIGHT"},
		}},
		{Name: "whereto", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "left", Type: command.ArgPureToken, Token: "LEFT"},
			{Name: "right", Type: command.ArgPureToken, Token: "RIGHT"},
		}},
		{Name: "timeout", Type: command.ArgDouble},
	},
}

var brpoplpushSpec = command.Spec{
	Name:       "brpoplpush",
	Number:     13,
	Group:      command.GroupList,
	Since:      "2.2.0",
	Summary:    "Blocking variant of RPOPLPUSH",
	Complexity: "O(1)",
	Arity:      4,
	Flags:      command.Write | command.DenyOOM | command.Blocking | command.Enqueues,
	ACL:        command.CatList,
	Keys: []command.KeySpec{
		{Access: command.RW | command.Access | command.Delete, Begin: command.Begin{Index: 1},
			Find: command.Find{Step: 1}},
		{Access: command.RW | command.Insert, Begin: command.Begin{Index: 2}, Find: command.Find{Step: 1}},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "source", Type: command.ArgKey},
		{Name: "destination", Type: command.ArgKey, KeySpec: 1},
		{Name: "timeout", Type: command.ArgDouble},
	},
	History: []command.Change{
		{Since: "6.0.0", Description: "`timeout` may be fractional."},
	},
	Deprecated: "6.2.0",
	ReplacedBy: "`BLMOVE` from `RIGHT` to `LEFT`",
}

func blpop(t *saga.Tx) { blockingPop(t, leftEnd) }

func brpop(t *saga.Tx) { blockingPop(t, rightEnd) }

func blockingPop(t *saga.Tx, end *listEnd) {
	last := len(t.Args) - 1
	p := listPop{keys: t.Args[1:last], end: end}
	p.popOrBlock(t, last)
}

// popOrBlock pops, or blocks until one of the lists has an element. Argument i is the timeout.
func (p *listPop) popOrBlock(t *saga.Tx, i int) {
	timeout, ok := timeoutArg(t, i)
	if !ok || p.try(t) {
		return
	}
	if !canBlock(t) {
		t.Out.NullArray()
		return
	}
	saved := listPop{end: p.end, count: bytes.Clone(p.count)}
	blockOnKeys(t, p.keys, &saga.Blocked{
		Waiter:  &engine.Waiter{Kind: keyspace.List, Serve: t.Find(popFirstName), Args: saved.args},
		Timeout: timeout,
	})
}

func blmove(t *saga.Tx) {
	if m, ok := parseListMove(t); ok {
		m.moveOrBlock(t, 5)
	}
}

func brpoplpush(t *saga.Tx) {
	m := listMove{rightEnd, leftEnd}
	m.moveOrBlock(t, 3)
}

// moveOrBlock moves an element, or blocks until the source exists. Argument i is the timeout. Because two keys are
// involved, the whole command runs again once the source is ready.
func (m *listMove) moveOrBlock(t *saga.Tx, i int) {
	timeout, ok := timeoutArg(t, i)
	if !ok || m.try(t) {
		return
	}
	if !canBlock(t) {
		t.Out.Null()
		return
	}
	blockOnKeys(t, t.Args[1:2], &saga.Blocked{
		Waiter: &engine.Waiter{Kind: keyspace.List}, Timeout: timeout, Destination: append([]byte{}, t.Args[2]...),
	})
}

// canBlock reports whether a command that has found no data is allowed to block. Commands inside EXEC and scripts never
// block.
func canBlock(t *saga.Tx) bool { return !t.Nested && (t.Call.Block != nil || t.Call.Delegation != nil) }

// blockOnKeys fills in b, adds its waiter to each key's wait queue and hands b to the gateway. b outlives the call, so
// it must own all the memory that it refers to.
func blockOnKeys(t *saga.Tx, keys [][]byte, b *saga.Blocked) {
	t.Mode().RestartUnlessMayBlock(keys)
	b.Keys, b.DB = cloneDistinctKeys(keys), t.DB
	b.Waiter.Proto, b.Waiter.Saga = t.Out.Proto, t.Env().NewID(t.Call.Now)
	null := reply.Writer{Proto: t.Out.Proto}
	null.NullArray()
	b.TimedOut = null.Buf
	steps := t.Steps(len(b.Keys))
	for i, key := range b.Keys {
		steps[i] = saga.Step{Args: [][]byte{nil, key}, Key: 1, Wait: b.Waiter}
		if b.Waiter.Probe != nil {
			steps[i].Args = b.Waiter.Args(key)
		}
		if previous := t.Call.Resumed; previous != nil {
			steps[i].Position = previous.Positions[i]
		}
	}
	t.Do(steps)
	b.Positions = make([]uint64, len(steps))
	for i := range steps {
		v, _ := reply.Parse(steps[i].Reply)
		b.Positions[i] = uint64(v.Int)
	}
	t.Call.Block(b)
}

// cloneDistinctKeys returns a copy of each distinct key, so that a waiter enters each wait queue only once.
func cloneDistinctKeys(keys [][]byte) [][]byte {
	clones := make([][]byte, 0, len(keys))
	seen := make(map[string]struct{}, len(keys))
	for _, key := range keys {
		if _, dup := seen[string(key)]; dup {
			continue
		}
		seen[string(key)] = struct{}{}
		clones = append(clones, bytes.Clone(key))
	}
	return clones
}
