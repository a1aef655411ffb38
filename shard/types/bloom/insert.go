package bloom

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/filter"
)

var insertSpec = command.Spec{
	Name:       "bf.insert",
	Number:     783,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "1.0.0",
	Summary:    "Records items in a Bloom filter, with options for creating the filter",
	Complexity: "O(N*K) for N items, where K is the number of hashes in all layers",
	Arity:      -4,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        command.CatWrite | command.CatBloom,
	Keys:       filter.WriteKey,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		filter.KeyArg,
		filter.OptionArg("CAPACITY", command.ArgInteger),
		filter.OptionArg("ERROR", command.ArgDouble),
		filter.OptionArg("EXPANSION", command.ArgInteger),
		filter.OptionArg("NOCREATE", command.ArgPureToken),
		filter.OptionArg("NONSCALING", command.ArgPureToken),
		filter.ItemsTokenArg,
		filter.ItemsArg,
	},
}

func insert(c *engine.Ctx) {
	o := defaultOptions(c)
	switch items, err := o.parseInsert(c.Args[2:]); {
	case err != "":
		c.Out.Error(err)
	case len(items) == 0:
		c.Out.Error(reply.WrongArity(c.Name))
	default:
		addAll(c, o, items)
	}
}

// InsertItems returns the items among the arguments that follow the key in a valid BF.INSERT.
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
		case filter.HasLetter(name, 0, 'n') && filter.HasLetter(name, 2, 'c'):
			o.noCreate = true
		case filter.HasLetter(name, 0, 'n'):
			o.nonScaling = true
		case !filter.HasLetter(name, 0, 'c') && !filter.HasLetter(name, 0, 'e'):
			err = filter.ErrUnknownOption
		case len(args) > 1:
			args = args[1:]
			err = o.parseNumber(name, args[0])
		}
	}
	return nil, err
}

// parseNumber parses the value of CAPACITY, ERROR or EXPANSION.
func (o *options) parseNumber(name, value []byte) reply.Error {
	var ok bool
	switch {
	case filter.HasLetter(name, 0, 'c'):
		if o.Capacity, ok = num.ParseInt(value); !ok || !o.validCapacity() {
			return filter.ErrBadCapacity
		}
	case filter.HasLetter(name, 1, 'r'):
		if o.ErrorRate, ok = num.ParseFloat(value); !ok || !o.validErrorRate() {
			return "Bad error rate"
		}
	default:
		if o.Expansion, ok = num.ParseInt(value); !ok || !o.validExpansion() {
			return "Bad expansion"
		}
	}
	return ""
}
