package json

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/jsondoc"
	"github.com/troupedb/troupe/shard/engine"
)

var delSpec = command.Spec{
	Name:       "json.del",
	Number:     751,
	Group:      command.GroupModule,
	Module:     command.JSONModule,
	Since:      "1.0.0",
	Summary:    "Deletes the JSON values at a path",
	Complexity: pathComplexity,
	Arity:      -2,
	Flags:      command.Write | command.Module,
	ACL:        WriteCategories,
	Keys:       writeKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{keyArg, optionalPathArg},
}

var forgetSpec = command.Spec{
	Name:       "json.forget",
	Number:     752,
	Group:      command.GroupModule,
	Module:     command.JSONModule,
	Since:      "1.0.0",
	Summary:    "Deletes the JSON values at a path, like JSON.DEL",
	Complexity: pathComplexity,
	Arity:      -2,
	Flags:      command.Write | command.Module,
	ACL:        WriteCategories,
	Keys:       writeKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{keyArg, optionalPathArg},
}

// del also deletes the key if it leaves the root empty.
func del(c *call) error {
	if err := c.open(2); err != nil {
		return err
	}
	if c.ref == 0 {
		c.Out.Int(0)
		return nil
	}
	matches, err := c.matches()
	if matches = jsondoc.Outermost(matches); err == nil && len(matches) > 0 && !c.isRoot() {
		err = c.runEditor(matches, nil)
	}
	switch {
	case err != nil:
		return err
	case len(matches) == 0:
	case c.isRoot() || jsondoc.Root(c.editor.Buf).Len() == 0:
		c.KS.Remove(&c.Key, c.ref)
		c.Changed(engine.NotifyModule, "json.del")
	default:
		c.store(c.editor.Buf, "json.del")
	}
	c.Out.Int(int64(len(matches)))
	return nil
}
