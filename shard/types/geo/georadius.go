package geo

import (
	"slices"

	"github.com/troupedb/troupe/shard/command"
)

var georadiusRoSpec = command.Spec{
	Name:    "georadius_ro",
	Number:  372,
	Group:   command.GroupGeo,
	Since:   "3.2.10",
	Summary: "Read-only variant of GEORADIUS",
	Complexity: "O(N+log(M)), where N is the number of members in the cells that cover the shape and M is the size " +
		"of the sorted set",
	Arity:      -6,
	Flags:      command.ReadOnly,
	ACL:        command.CatGeo,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args:       RadiusArgs(false, "6.2.0"),
	Deprecated: "6.2.0",
	ReplacedBy: "`GEOSEARCH` with the `BYRADIUS` argument",
	History: []command.Change{
		{Since: "6.2.0", Description: "Adds the `ANY` option to `COUNT`."},
		{Since: "7.0.0", Description: "Accepts uppercase units."},
	},
}

var georadiusbymemberRoSpec = command.Spec{
	Name:    "georadiusbymember_ro",
	Number:  374,
	Group:   command.GroupGeo,
	Since:   "3.2.10",
	Summary: "Read-only variant of GEORADIUSBYMEMBER",
	Complexity: "O(N+log(M)), where N is the number of members in the cells that cover the shape and M is the size " +
		"of the sorted set",
	Arity:      -5,
	Flags:      command.ReadOnly,
	ACL:        command.CatGeo,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args:       RadiusArgs(true, ""),
	Deprecated: "6.2.0",
	ReplacedBy: "`GEOSEARCH` with the `BYRADIUS` and `FROMMEMBER` arguments",
	History: []command.Change{
		{Since: "6.2.0", Description: "Adds the `ANY` option to `COUNT`."},
		{Since: "7.0.0", Description: "Accepts uppercase units."},
	},
}

// RadiusArgs documents the arguments of GEORADIUS or GEORADIUSBYMEMBER, excluding STORE and STOREDIST. anySince is the
// version that added ANY.
func RadiusArgs(byMember bool, anySince string) []command.Arg {
	center := []command.Arg{{Name: "longitude", Type: command.ArgDouble}, {Name: "latitude", Type: command.ArgDouble}}
	if byMember {
		center = []command.Arg{{Name: "member", Type: command.ArgString}}
	}
	return slices.Concat([]command.Arg{{Name: "key", Type: command.ArgKey}}, center, []command.Arg{
		{Name: "radius", Type: command.ArgDouble},
		{Name: "unit", Type: command.ArgOneOf, Args: UnitArgs},
	}, withArgs, countArgs(anySince), orderArgs)
}

// The steps behind GEORADIUS, GEORADIUSBYMEMBER and GEOSEARCHSTORE take the command's arguments, with the source key
// first. They reply like the command or, if the result is to be stored, with member and score pairs in the form that
// ~zstore accepts.
var (
	radiusStepSpec = stepSpec(377, "~georadius", -6)
	memberStepSpec = stepSpec(378, "~georadiusbymember", -5)
	storeStepSpec  = stepSpec(379, "~geosearchstore", -7)
)

func stepSpec(number uint16, name string, arity int) command.Spec {
	return command.Spec{
		Name: name, Number: number, Group: command.GroupGeo, Arity: arity, Flags: command.ReadOnly | command.Internal,
		Keys: command.Key1(command.RO | command.Access), Route: command.RouteSingle,
	}
}
