package cuckoo

import (
	"cmp"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/bytevalue"
	"github.com/troupedb/troupe/shard/types/filter"
)

var insertSpec = command.Spec{
	Name:       "cf.insert",
	Number:     797,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "1.0.0",
	Summary:    "Records items in a cuckoo filter, with options for creating the filter",
	Complexity: "O(N*(T+I)) for N items, T tables and I iterations",
	Arity:      -4,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        command.CatWrite | command.CatCuckoo,
	Keys:       filter.WriteKey,
	Route:      command.RouteSingle,
	Args:       insertArgs,
}

var insertArgs = []command.Arg{
	filter.KeyArg,
	filter.OptionArg("CAPACITY", command.ArgInteger),
	filter.OptionArg("NOCREATE", command.ArgPureToken),
	filter.ItemsTokenArg,
	filter.ItemsArg,
}

func insert(c *engine.Ctx) { addAll(c, &options{CuckooConfig: c.Cfg.Cuckoo}) }

func addAll(c *engine.Ctx, o *options) {
	items, err := o.parseInsert(c.Args[2:])
	if len(items) == 0 {
		c.Out.Error(cmp.Or(err, reply.WrongArity(c.Name)))
		return
	}
	c.Undoable(func() bool { return addItems(c, o, items) })
}

// addItems replies with the result for each item. It returns false if the command has failed or has been abandoned.
func addItems(c *engine.Ctx, o *options, items [][]byte) bool {
	e, ok := open(c, o, len(items))
	ok = ok && filter.EachItem(c, items, func(item []byte) bool {
		switch result := e.add(item, o.unique); {
		case result == refused:
		case c.Out.Resp3() && !o.unique:
			c.Out.Bool(result == added)
		default:
			c.Out.Int(int64(result))
		}
		return true
	})
	if ok {
		bytevalue.Changed(c)
	}
	return ok
}

// InsertItems returns the items among the arguments that follow the key in a valid CF.INSERT or CF.INSERTNX.
func InsertItems(args [][]byte) [][]byte {
	items, _ := new(options).parseInsert(args)
	return items
}

// parseInsert parses the arguments after the key. There are no items if the arguments end too early.
func (o *options) parseInsert(args [][]byte) (items [][]byte, err reply.Error) {
	for ; len(args) > 0 && err == ""; args = args[1:] {
		switch name := args[0]; {
		case filter.HasLetter(name, 0, 'i'):
			return args[1:], ""
		case filter.HasLetter(name, 0, 'n'):
			o.noCreate = true
		case !filter.HasLetter(name, 0, 'c'):
			err = filter.ErrUnknownOption
		case len(args) > 1:
			args = args[1:]
			err = o.parseCapacity(args[0])
		}
	}
	return nil, err
}

func (o *options) parseCapacity(arg []byte) reply.Error {
	var ok bool
	if o.Capacity, ok = num.ParseInt(arg); !ok {
		return filter.ErrBadCapacity
	}
	if o.Capacity < 2*o.BucketSize || o.Capacity > filter.MaxCapacity {
		return "Capacity must be in the range [cf-bucket-size * 2, 1073741824]"
	}
	return ""
}
