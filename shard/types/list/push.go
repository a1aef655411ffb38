package list

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var lpushSpec = command.Spec{
	Name:       "lpush",
	Number:     129,
	Group:      command.GroupList,
	Since:      "1.0.0",
	Summary:    "Pushes elements onto the head of a list",
	Complexity: "O(N), where N is the number of elements given",
	Arity:      -3,
	Flags:      command.Write | command.DenyOOM | command.Fast | command.Enqueues,
	ACL:        command.CatList,
	Keys:       command.Key1(command.RW | command.Insert),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "element", Type: command.ArgString, Multiple: true},
	},
	History: []command.Change{
		{Since: "2.4.0", Description: "Accepts multiple elements."},
	},
}

var rpushSpec = command.Spec{
	Name:       "rpush",
	Number:     175,
	Group:      command.GroupList,
	Since:      "1.0.0",
	Summary:    "Pushes elements onto the tail of a list",
	Complexity: "O(N), where N is the number of elements given",
	Arity:      -3,
	Flags:      command.Write | command.DenyOOM | command.Fast | command.Enqueues,
	ACL:        command.CatList,
	Keys:       command.Key1(command.RW | command.Insert),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "element", Type: command.ArgString, Multiple: true},
	},
	History: []command.Change{
		{Since: "2.4.0", Description: "Accepts multiple elements."},
	},
}

var lpushxSpec = command.Spec{
	Name:       "lpushx",
	Number:     130,
	Group:      command.GroupList,
	Since:      "2.2.0",
	Summary:    "Pushes elements onto the head of a list, only if the list exists",
	Complexity: "O(N), where N is the number of elements given",
	Arity:      -3,
	Flags:      command.Write | command.DenyOOM | command.Fast | command.Enqueues,
	ACL:        command.CatList,
	Keys:       command.Key1(command.RW | command.Insert),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "element", Type: command.ArgString, Multiple: true},
	},
	History: []command.Change{
		{Since: "4.0.0", Description: "Accepts multiple elements."},
	},
}

var rpushxSpec = command.Spec{
	Name:       "rpushx",
	Number:     176,
	Group:      command.GroupList,
	Since:      "2.2.0",
	Summary:    "Pushes elements onto the tail of a list, only if the list exists",
	Complexity: "O(N), where N is the number of elements given",
	Arity:      -3,
	Flags:      command.Write | command.DenyOOM | command.Fast | command.Enqueues,
	ACL:        command.CatList,
	Keys:       command.Key1(command.RW | command.Insert),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "element", Type: command.ArgString, Multiple: true},
	},
	History: []command.Change{
		{Since: "4.0.0", Description: "Accepts multiple elements."},
	},
}

func lpush(c *engine.Ctx) { push(c, left, false) }

func rpush(c *engine.Ctx) { push(c, right, false) }

func lpushx(c *engine.Ctx) { push(c, left, true) }

func rpushx(c *engine.Ctx) { push(c, right, true) }

// push pushes the arguments onto the given end of the list. It creates the list if necessary, unless mustExist is set.
func push(c *engine.Ctx, side end, mustExist bool) {
	l, r, ok := find(c)
	if !ok {
		return
	}
	if r == 0 && mustExist {
		c.Out.Int(0)
		return
	}
	l.Push(c.Cfg, side, c.Args[2:]...)
	c.Changed(engine.NotifyList, side.pushEvent())
	c.SignalReady()
	c.Out.Int(int64(l.Len()))
}
