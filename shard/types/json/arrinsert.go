package json

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/jsondoc"
)

var arrappendSpec = command.Spec{
	Name:       "json.arrappend",
	Number:     765,
	Group:      command.GroupModule,
	Module:     command.JSONModule,
	Since:      "1.0.0",
	Summary:    "Appends values to the JSON arrays at a path",
	Complexity: valueComplexity,
	Arity:      -4,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        WriteCategories,
	Keys:       writeKey,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		keyArg,
		pathArg,
		{Name: "value", Type: command.ArgString, Multiple: true},
	},
}

var arrinsertSpec = command.Spec{
	Name:       "json.arrinsert",
	Number:     766,
	Group:      command.GroupModule,
	Module:     command.JSONModule,
	Since:      "1.0.0",
	Summary:    "Inserts values into the JSON arrays at a path",
	Complexity: valueComplexity,
	Arity:      -5,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        WriteCategories,
	Keys:       writeKey,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		keyArg,
		pathArg,
		{Name: "index", Type: command.ArgInteger},
		{Name: "value", Type: command.ArgString, Multiple: true},
	},
}

const errOutOfBounds commandError = "ERR index out of bounds"

var (
	arrappendUpdate = update{event: "json.arrappend", applies: isKind(jsondoc.Array), legacyNoMatch: errNotArray}
	arrinsertUpdate = update{
		event: "json.arrinsert", applies: isKind(jsondoc.Array), legacyNoMatch: errNotArray, shifts: true,
	}
)

func arrappend(c *call) error {
	return c.insert(&arrappendUpdate, c.Args[3:], func(length int64) int64 { return length })
}

func arrinsert(c *call) error {
	index, err := c.integer(3, 0)
	if err != nil {
		return err
	}
	return c.insert(&arrinsertUpdate, c.Args[4:], func(length int64) int64 {
		if index < 0 {
			return length + index
		}
		return index
	})
}

// insert inserts the values into each matching array, at the index that position returns for the array's length.
func (c *call) insert(u *update, values [][]byte, position func(length int64) int64) error {
	height := 0
	for _, text := range values {
		v, err := c.parse(text, jsondoc.Mixed)
		if err != nil {
			return err
		}
		height = max(height, v.Height())
	}
	if err := c.openExisting(2); err != nil {
		return err
	}
	return c.update(u, func(document, result *jsondoc.Builder, array jsondoc.Value) error {
		at, length := position(int64(array.Len())), array.Len()+len(values)
		switch {
		case at < 0 || at > int64(array.Len()):
			return errOutOfBounds
		case !fitsIn(array.Depth()+1, height):
			return errTooDeep
		}
		document.WithElements(array, int(at), c.input.Buf, len(values))
		result.Int(int64(length))
		return nil
	}, (*call).writeScalar)
}
