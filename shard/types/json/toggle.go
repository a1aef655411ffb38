package json

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/jsondoc"
)

var toggleSpec = command.Spec{
	Name:       "json.toggle",
	Number:     763,
	Group:      command.GroupModule,
	Module:     command.JSONModule,
	Since:      "2.0.0",
	Summary:    "Negates the JSON booleans at a path",
	Complexity: pathComplexity,
	Arity:      3,
	Flags:      command.Write | command.Module,
	ACL:        WriteCategories,
	Keys:       writeKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{keyArg, pathArg},
}

var toggleUpdate = update{
	event: "json.toggle", applies: isKind(jsondoc.Bool), legacyNoMatch: errNoPath + " or not a bool",
}

// toggle replies with the new values: as text for a legacy path, and otherwise as 1 or 0.
func toggle(c *call) error {
	if err := c.openExisting(2); err != nil {
		return err
	}
	return c.update(&toggleUpdate, func(document, result *jsondoc.Builder, v jsondoc.Value) error {
		document.Bool(!v.Bool())
		result.Bool(!v.Bool())
		return nil
	}, writeToggled)
}

func writeToggled(c *call, v jsondoc.Value) {
	switch {
	case c.path.Legacy:
		c.writeText(v)
	case v.Bool():
		c.Out.Int(1)
	default:
		c.Out.Int(0)
	}
}
