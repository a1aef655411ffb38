package json

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/jsondoc"
)

var arrtrimSpec = command.Spec{
	Name:       "json.arrtrim",
	Number:     769,
	Group:      command.GroupModule,
	Module:     command.JSONModule,
	Since:      "1.0.0",
	Summary:    "Trims the JSON arrays at a path to a range of their elements",
	Complexity: pathComplexity,
	Arity:      5,
	Flags:      command.Write | command.Module,
	ACL:        WriteCategories,
	Keys:       writeKey,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		keyArg,
		pathArg,
		{Name: "start", Type: command.ArgInteger},
		{Name: "stop", Type: command.ArgInteger},
	},
}

var arrtrimUpdate = update{
	event: "json.arrtrim", applies: isKind(jsondoc.Array), legacyNoMatch: errNotArray, shifts: true,
}

func arrtrim(c *call) error {
	start, startErr := c.integer(3, 0)
	stop, stopErr := c.integer(4, 0)
	if startErr != nil || stopErr != nil {
		return errNotInteger
	}
	if err := c.openExisting(2); err != nil {
		return err
	}
	return c.update(&arrtrimUpdate, func(document, result *jsondoc.Builder, array jsondoc.Value) error {
		from, to := clampIndex(start, array.Len()), clampIndex(stop, array.Len())+1
		if array.Len() == 0 || start >= int64(array.Len()) || from > to {
			to = from
		}
		switch dropsOne := to-from == array.Len()-1; { // That is usual for a capped list, and can be done in place.
		case dropsOne && from == 0:
			document.WithoutElement(array, to)
		case dropsOne:
			document.WithoutElement(array, 0)
		default:
			begin := document.Begin()
			document.Children(array, from, to)
			document.EndArray(begin, to-from, array.Format())
		}
		result.Int(int64(to - from))
		return nil
	}, (*call).writeScalar)
}
