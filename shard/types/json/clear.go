package json

import (
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/jsondoc"
)

var clearSpec = command.Spec{
	Name:       "json.clear",
	Number:     753,
	Group:      command.GroupModule,
	Module:     command.JSONModule,
	Since:      "2.0.0",
	Summary:    "Empties the JSON arrays and objects at a path, and sets its numbers to 0",
	Complexity: pathComplexity,
	Arity:      -2,
	Flags:      command.Write | command.Module,
	ACL:        WriteCategories,
	Keys:       writeKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{keyArg, optionalPathArg},
}

func clearValues(c *call) error {
	if len(c.Args) > 3 {
		return c.wrongArity()
	}
	if err := c.openExisting(2); err != nil {
		return err
	}
	matches, err := c.matches()
	if err != nil {
		return err
	}
	targets := jsondoc.Outermost(slices.DeleteFunc(matches, func(v jsondoc.Value) bool {
		return v.Len() == 0 && (!v.IsNumber() || v.Float() == 0)
	}))
	if len(targets) > 0 {
		if err := c.edit(targets, writeCleared); err != nil {
			return err
		}
		c.store(c.editor.Buf, "json.clear")
	}
	c.Out.Int(int64(len(targets)))
	return nil
}

func writeCleared(b *jsondoc.Builder, _ int, v jsondoc.Value) error {
	switch v.Kind() {
	case jsondoc.Array:
		b.EndArray(b.Begin(), 0, jsondoc.Mixed)
	case jsondoc.Object:
		b.EndObject(b.Begin(), 0)
	default:
		b.Int(0)
	}
	return nil
}
