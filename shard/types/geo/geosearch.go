package geo

import (
	"slices"

	"github.com/troupedb/troupe/shard/command"
)

var geosearchSpec = command.Spec{
	Name:    "geosearch",
	Number:  375,
	Group:   command.GroupGeo,
	Since:   "6.2.0",
	Summary: "Returns the members inside a circle, a box or a polygon",
	Complexity: "O(N+log(M)), where N is the number of members in the cells that cover the shape and M is the size " +
		"of the sorted set",
	Arity: -7,
	Flags: command.ReadOnly,
	ACL:   command.CatGeo,
	Keys:  command.Key1(command.RO | command.Access),
	Route: command.RouteSingle,
	Args: slices.Concat([]command.Arg{{Name: "key", Type: command.ArgKey}}, ShapeArgs, orderArgs, countArgs(""),
		withArgs),
	History: []command.Change{
		{Since: "7.0.0", Description: "Accepts uppercase units."},
	},
}

// ShapeArgs documents the search area of GEOSEARCH and GEOSEARCHSTORE. StoreOrderArgs documents the ordering and COUNT
// options of GEOSEARCHSTORE.
var (
	ShapeArgs = []command.Arg{
		{Name: "from", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "member", Type: command.ArgString, Token: "FROMMEMBER"},
			{Name: "fromlonlat", Type: command.ArgBlock, Token: "FROMLONLAT", Args: []command.Arg{
				{Name: "longitude", Type: command.ArgDouble},
				{Name: "latitude", Type: command.ArgDouble},
			}},
		}},
		{Name: "by", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "circle", Type: command.ArgBlock, Args: []command.Arg{
				{Name: "radius", Type: command.ArgDouble, Token: "BYRADIUS"},
				{Name: "unit", Type: command.ArgOneOf, Args: UnitArgs},
			}},
			{Name: "box", Type: command.ArgBlock, Args: []command.Arg{
				{Name: "width", Type: command.ArgDouble, Token: "BYBOX"},
				{Name: "height", Type: command.ArgDouble},
				{Name: "unit", Type: command.ArgOneOf, Args: UnitArgs},
			}},
		}},
	}
	StoreOrderArgs = slices.Concat(orderArgs, countArgs(""))
)

var (
	orderArgs = []command.Arg{{Name: "order", Type: command.ArgOneOf, Optional: true, Args: []command.Arg{
		{Name: "asc", Type: command.ArgPureToken, Token: "ASC"},
		{Name: "desc", Type: command.ArgPureToken, Token: "DESC"},
	}}}
	withArgs = []command.Arg{
		{Name: "withcoord", Type: command.ArgPureToken, Token: "WITHCOORD", Optional: true},
		{Name: "withdist", Type: command.ArgPureToken, Token: "WITHDIST", Optional: true},
		{Name: "withhash", Type: command.ArgPureToken, Token: "WITHHASH", Optional: true},
	}
)

func countArgs(anySince string) []command.Arg {
	return []command.Arg{{Name: "count-block", Type: command.ArgBlock, Optional: true, Args: []command.Arg{
		{Name: "count", Type: command.ArgInteger, Token: "COUNT"},
		{Name: "any", Type: command.ArgPureToken, Token: "ANY", Since: anySince, Optional: true},
	}}}
}
