package programs

import (
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/geo"
	"github.com/troupedb/troupe/shard/types/zset"
)

var geoCommands = []saga.Command{
	{Spec: &georadiusSpec, Run: func(t *saga.Tx) { georadius(t, "~georadius", 6) }},
	{Spec: &georadiusbymemberSpec, Run: func(t *saga.Tx) { georadius(t, "~georadiusbymember", 5) }},
	{Spec: &geosearchstoreSpec, Run: geosearchstore},
}

var georadiusSpec = command.Spec{
	Name:    "georadius",
	Number:  371,
	Group:   command.GroupGeo,
	Since:   "3.2.0",
	Summary: "Returns or stores the members within a radius of a coordinate",
	Complexity: "O(N+log(M)), where N is the number of members in the cells that cover the shape and M is the size " +
		"of the sorted set",
	Arity:      -6,
	Flags:      command.Write | command.DenyOOM | command.MovableKeys,
	ACL:        command.CatGeo,
	Keys:       geoStoreKeys(6),
	Route:      command.RouteSaga,
	Args:       append(geo.RadiusArgs(false, "6.2.0"), geoStoreArg),
	Deprecated: "6.2.0",
	ReplacedBy: "`GEOSEARCH` and `GEOSEARCHSTORE` with the `BYRADIUS` argument",
	History: []command.Change{
		{Since: "6.2.0", Description: "Adds the `ANY` option to `COUNT`."},
		{Since: "7.0.0", Description: "Accepts uppercase units."},
	},
}

var georadiusbymemberSpec = command.Spec{
	Name:    "georadiusbymember",
	Number:  373,
	Group:   command.GroupGeo,
	Since:   "3.2.0",
	Summary: "Returns or stores the members within a radius of another member",
	Complexity: "O(N+log(M)), where N is the number of members in the cells that cover the shape and M is the size " +
		"of the sorted set",
	Arity:      -5,
	Flags:      command.Write | command.DenyOOM | command.MovableKeys,
	ACL:        command.CatGeo,
	Keys:       geoStoreKeys(5),
	Route:      command.RouteSaga,
	Args:       append(geo.RadiusArgs(true, ""), geoStoreArg),
	Deprecated: "6.2.0",
	ReplacedBy: "`GEOSEARCH` and `GEOSEARCHSTORE` with the `BYRADIUS` and `FROMMEMBER` arguments",
	History: []command.Change{
		{Since: "6.2.0", Description: "Adds the `ANY` option to `COUNT`."},
		{Since: "7.0.0", Description: "Accepts uppercase units."},
	},
}

var geoStoreArg = command.Arg{Name: "store", Type: command.ArgOneOf, Optional: true, Args: []command.Arg{
	{Name: "storekey", Type: command.ArgKey, Display: "key", KeySpec: 1, Token: "STORE"},
	{Name: "storedistkey", Type: command.ArgKey, Display: "key", KeySpec: 2, Token: "STOREDIST"},
}}

// geoStoreKeys returns the key specs of GEORADIUS and GEORADIUSBYMEMBER, whose options start at argument firstOption.
func geoStoreKeys(firstOption int) []command.KeySpec {
	storeKeySpec := func(arg string) command.KeySpec {
		return command.KeySpec{
			Access: command.OW | command.Update, Begin: command.Begin{Keyword: arg, StartFrom: firstOption},
			Find: command.Find{Step: 1},
		}
	}
	return append(command.Key1(command.RO|command.Access), storeKeySpec("STORE"), storeKeySpec("STOREDIST"))
}

// georadius runs the search on the source key's shard, which also validates the arguments. The options start at
// argument firstOption.
func georadius(t *saga.Tx, step string, firstOption int) {
	dst := []byte(nil)
	for i := firstOption; i+1 < len(t.Args); i++ {
		switch arg := t.Args[i]; {
		case engine.IsKeyword(arg, "STORE"), engine.IsKeyword(arg, "STOREDIST"):
			i++
			dst = t.Args[i] // the last occurrence wins
		case engine.IsKeyword(arg, "COUNT"):
			i++
		}
	}
	if dst == nil {
		t.DoAndReply([]saga.Step{{Cmd: t.Find(step), Args: t.Args, Key: 1}})
		return
	}
	storeGeoResults(t, dst, "georadiusstore", step, t.Args)
}

var geosearchstoreSpec = command.Spec{
	Name:    "geosearchstore",
	Number:  376,
	Group:   command.GroupGeo,
	Since:   "6.2.0",
	Summary: "Runs GEOSEARCH and stores the result in a key",
	Complexity: "O(N+log(M)), where N is the number of members in the cells that cover the shape and M is the size " +
		"of the sorted set",
	Arity: -8,
	Flags: command.Write | command.DenyOOM,
	ACL:   command.CatGeo,
	Keys: []command.KeySpec{
		{Access: command.OW | command.Update, Begin: command.Begin{Index: 1}, Find: command.Find{Step: 1}},
		{Access: command.RO | command.Access, Begin: command.Begin{Index: 2}, Find: command.Find{Step: 1}},
	},
	Route: command.RouteSaga,
	Args: slices.Concat([]command.Arg{
		{Name: "destination", Type: command.ArgKey},
		{Name: "source", Type: command.ArgKey, KeySpec: 1},
	}, geo.ShapeArgs, geo.StoreOrderArgs, []command.Arg{
		{Name: "storedist", Type: command.ArgPureToken, Token: "STOREDIST", Optional: true},
	}),
	History: []command.Change{
		{Since: "7.0.0", Description: "Accepts uppercase units."},
	},
}

func geosearchstore(t *saga.Tx) {
	args := append([][]byte{t.Args[0]}, t.Args[2:]...)
	storeGeoResults(t, t.Args[1], t.Cmd.Name, "~geosearchstore", args)
}

// storeGeoResults runs a search and stores its results at key, or writes the search's error.
func storeGeoResults(t *saga.Tx, key []byte, event, step string, args [][]byte) {
	search := searchInOneStep
	if t.Mode().Coordinated() {
		search = searchInChunks
	}
	elements, ok := search(t, step, args)
	if !ok {
		return
	}
	sortByScore(elements)
	storeZset(t, key, event, elements)
}

// searchInOneStep runs a search in a single step and returns the elements to store, or writes the error.
func searchInOneStep(t *saga.Tx, step string, args [][]byte) (elements []zsetElement, ok bool) {
	v, rest := reply.Parse(t.DoOne(t.Find(step), args...))
	if v.IsError() {
		t.Out.Error(reply.Error(v.Bulk))
		return nil, false
	}
	elements = make([]zsetElement, v.Len/2)
	for i := range elements {
		var member, score reply.Value
		member, rest = reply.Parse(rest)
		score, rest = reply.Parse(rest)
		elements[i] = zsetElement{member: member.Bulk, score: zset.ScoreOf(score.Bulk)}
	}
	return elements, true
}
