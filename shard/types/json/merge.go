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
	if len(matches) == 1 {
		matches[0], patch = narrowMerge(matches[0], patch)
	}
	if err := c.charge(matches[0].Size()); err != nil {
		return nil, err
	}
	return c.replace(matches, patch, func(b *jsondoc.Builder, target jsondoc.Value) { b.Merge(target, patch) })
}

// narrowMerge descends into a paged target while the patch changes only one existing member, because that member can
// often be changed in place.
func narrowMerge(target, patch jsondoc.Value) (_, _ jsondoc.Value) {
	work := quickWork
	for target.IsPaged() && target.Kind() == jsondoc.Object && patch.Kind() == jsondoc.Object && patch.Len() == 1 {
		only := patch.Children()
		only.Next()
		member, found := target.Member(only.Name, &work)
		if !found || only.Value.Kind() == jsondoc.Null {
			break
		}
		target, patch = member, only.Value
	}
	return target, patch
}
