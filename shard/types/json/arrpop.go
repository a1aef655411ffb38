package json

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/jsondoc"
	"github.com/troupedb/troupe/shard/data/jsonpath"
)

var arrpopSpec = command.Spec{
	Name:       "json.arrpop",
	Number:     768,
	Group:      command.GroupModule,
	Module:     command.JSONModule,
	Since:      "1.0.0",
	Summary:    "Removes and returns one element of each JSON array at a path",
	Complexity: pathComplexity,
	Arity:      -2,
	Flags:      command.Write | command.Module,
	ACL:        WriteCategories,
	Keys:       writeKey,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		keyArg,
		{
			Name: "format", Type: command.ArgOneOf, Token: "FORMAT", Optional: true,
			Args: tokens("STRINGS", "EXPAND1", "EXPAND"),
		},
		{Name: "location", Type: command.ArgBlock, Optional: true, Args: []command.Arg{
			pathArg,
			{Name: "index", Type: command.ArgInteger, Optional: true},
		}},
	},
}

const errLegacyFormat commandError = "Legacy paths are supported only with FORMAT STRINGS"

var arrpopUpdate = update{
	event: "json.arrpop", applies: isKind(jsondoc.Array), legacyNoMatch: errNotArray, shifts: true,
}

func arrpop(c *call) error {
	format, pathIndex, err := c.parsePopFormat()
	if err != nil {
		return err
	}
	index, err := c.integer(pathIndex+1, -1)
	if err != nil {
		index = -1 // RedisJSON ignores an index that is not an integer.
	}
	if format != formatStrings && (pathIndex == len(c.Args) || jsonpath.IsLegacy(c.Args[pathIndex])) {
		return errLegacyFormat
	}
	if err := c.openExisting(pathIndex); err != nil {
		return err
	}
	return c.update(&arrpopUpdate, func(document, result *jsondoc.Builder, array jsondoc.Value) error {
		if array.Len() == 0 {
			document.Value(array)
			return nil
		}
		at, popped := clampIndex(index, array.Len()), array.Children()
		popped.Skip(at)
		popped.Next()
		if err := c.charge(popped.Value.Size()); err != nil {
			return err
		}
		document.WithoutElement(array, at)
		result.Value(popped.Value)
		return nil
	}, func(c *call, v jsondoc.Value) { c.writeAs(format, v) })
}

// parsePopFormat parses the option that may precede the path, and returns the index of the path.
func (c *call) parsePopFormat() (format replyFormat, pathIndex int, err error) {
	if len(c.Args) < 4 || !c.ArgIs(2, "FORMAT") {
		return formatStrings, 2, nil
	}
	if format, err = parseReplyFormat(c.Args[3], formatStrings); err == nil && !c.Out.Resp3() {
		err = errFormatRESP2
	}
	return format, 4, err
}
