package json

import (
	"errors"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/jsondoc"
)

var strappendSpec = command.Spec{
	Name:       "json.strappend",
	Number:     764,
	Group:      command.GroupModule,
	Module:     command.JSONModule,
	Since:      "1.0.0",
	Summary:    "Appends to the JSON strings at a path",
	Complexity: valueComplexity,
	Arity:      -3,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        WriteCategories,
	Keys:       writeKey,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		keyArg,
		optionalPathArg,
		{Name: "value", Type: command.ArgString},
	},
}

var strappendUpdate = update{
	event: "json.strappend", applies: isKind(jsondoc.String), legacyNoMatch: errNoPath + " or not a string",
}

func strappend(c *call) error {
	pathIndex, text := len(c.Args), c.Args[2]
	if len(c.Args) > 3 {
		pathIndex, text = 2, c.Args[3]
	}
	if err := c.openExisting(pathIndex); err != nil {
		return err
	}
	// An invalid argument is an error only if there is a string to append it to.
	suffix, suffixErr := c.parse(text, jsondoc.Mixed)
	if errors.Is(suffixErr, errAbandoned) {
		return suffixErr
	}
	return c.update(&strappendUpdate, func(document, result *jsondoc.Builder, v jsondoc.Value) error {
		switch {
		case suffixErr != nil:
			return withCode(suffixErr)
		case suffix.Kind() != jsondoc.String:
			return errExpected("string")
		}
		document.Concat(v, suffix.Text())
		result.Int(int64(len(v.Text()) + len(suffix.Text())))
		return nil
	}, (*call).writeScalar)
}
