package json

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/jsondoc"
)

var arrindexSpec = command.Spec{
	Name:       "json.arrindex",
	Number:     767,
	Group:      command.GroupModule,
	Module:     command.JSONModule,
	Since:      "1.0.0",
	Summary:    "Returns the first index of a value in the JSON arrays at a path",
	Complexity: pathComplexity,
	Arity:      -4,
	Flags:      command.ReadOnly | command.Module,
	ACL:        ReadCategories,
	Keys:       readKey,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		keyArg,
		pathArg,
		{Name: "value", Type: command.ArgString},
		{Name: "range", Type: command.ArgBlock, Optional: true, Args: []command.Arg{
			{Name: "start", Type: command.ArgInteger},
			{Name: "stop", Type: command.ArgInteger, Optional: true},
		}},
	},
}

var arrindexQuery = query{
	applies: isKind(jsondoc.Array), readsContent: true, noKey: errNoPath, legacyNoKey: errNoPath,
	legacyNoMatch: errNoPath, legacyWrongType: errExpected("array"),
}

func arrindex(c *call) error {
	start, startErr := c.integer(4, 0)
	stop, stopErr := c.integer(5, 0)
	switch {
	case startErr != nil || stopErr != nil:
		return errNotInteger
	case len(c.Args) > 6:
		return c.wrongArity()
	}
	wanted, err := c.parse(c.Args[3], jsondoc.Mixed)
	if err != nil {
		return withCode(err)
	}
	if err := c.open(2); err != nil {
		return err
	}
	return c.query(&arrindexQuery, func(c *call, array jsondoc.Value) {
		c.Out.Int(int64(indexOf(wanted, array, start, stop)))
	})
}

// indexOf returns the first index of wanted in [start, stop), or -1. A stop of 0 stands for the end of the array.
func indexOf(wanted, array jsondoc.Value, start, stop int64) int {
	length := int64(array.Len())
	if stop <= 0 {
		stop += length
	}
	first, element := clampIndex(start, array.Len()), array.Children()
	element.Skip(first)
	for i := first; int64(i) < stop && element.Next(); i++ {
		if jsondoc.Identical(element.Value, wanted) {
			return i
		}
	}
	return -1
}

// clampIndex returns the index of the element that is nearest to index, which counts from the end if it is negative. It
// returns 0 for an empty array.
func clampIndex(index int64, length int) int {
	if index < 0 {
		index += int64(length)
	}
	return int(max(0, min(index, int64(length-1))))
}
