package json

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/jsondoc"
)

var mergeSpec = command.Spec{
	Name:       "json.merge",
	Number:     749,
	Group:      command.GroupModule,
	Module:     command.JSONModule,
	Since:      "2.6.0",
	Summary:    "Applies a merge patch to the JSON values at a path",
	Complexity: valueComplexity,
	Arity:      -4,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        WriteCategories,
	Keys:       writeKey,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		keyArg,
		pathArg,
		{Name: "value", Type: command.ArgString},
		inputFormatArg,
	},
}

func merge(c *call) error {
	if _, err := c.parseSetOptions(true); err != nil {
		return err
	}
	document, err := c.documentAfterMerge()
	return c.finishSet(document, err, "json.merge")
}

// documentAfterMerge is like documentAfterSet. As in RedisJSON, a patch that becomes a new value keeps its nulls.
func (c *call) documentAfterMerge() (document []byte, err error) {
	patch, err := c.openWithValue(2, jsondoc.Mixed)
	switch {
	case err != nil:
		return nil, err
	case c.ref == 0 && c.isRoot():
		return c.input.Buf, nil
	case c.ref == 0:
		return nil, errNotAtRoot
	}
	matches, err := c.matches()
	if err != nil {
		return nil, err
	}
	if len(matches) == 0 {
		return c.addMember(patch, false)
	}
	if err := c.spend((len(matches) - 1) * patch.Size()); err != nil {
		return nil, err
	}
	return c.replace(matches, patch, func(b *jsondoc.Builder, target jsondoc.Value) { b.Merge(target, patch) })
}
