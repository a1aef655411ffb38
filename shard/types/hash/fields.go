package hash

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// FieldsStep is the name of the step "~hfields key field …", which replies with the value of each field, or null,
// without an array header. A key of another type is treated as having no fields.
const FieldsStep = "~hfields"

var fieldsSpec = command.Spec{
	Name: FieldsStep, Number: 282, Group: command.GroupHash, Arity: -3, Flags: command.ReadOnly | command.Internal,
	Keys:  command.Key1(command.RO | command.Access),
	Route: command.RouteSingle,
}

func fieldsOf(c *engine.Ctx) {
	r := c.Find()
	if r != 0 && c.KS.Kind(r) != keyspace.Hash {
		r = 0
	}
	h := openToRead(c, r)
	for _, field := range c.Args[2:] {
		writeField(c, &h, field)
	}
}
