package definitions

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// Commands lists the steps. Each takes the lock on all keys.
var Commands = []engine.Command{
	{Spec: &stampSpec, Run: stamp},
	{Spec: &getSpec, Run: get},
	{Spec: &patchSpec, Run: patch},
	{Spec: &exposeSpec, Run: expose},
	{Spec: &dropSpec, Run: dropDocuments},
}

func stepSpec(number uint16, name string, arity int, flags command.Flag) command.Spec {
	return command.Spec{
		Name: name, Number: number, Group: command.GroupModule, Arity: arity, Flags: flags | command.Internal,
		Route: command.RouteBroadcast,
	}
}

// ~definitionstamp replies with the stamp of the shard's table, for ParseStamp.
var stampSpec = stepSpec(900, "~definitionstamp", 1, command.ReadOnly|command.Fast)

func stamp(c *engine.Ctx) {
	s := StampOf(c.KS.Definitions())
	c.Out.Array(2)
	c.Out.Int(int64(s.Generation))
	c.Out.Int(int64(s.Digest))
}

// ParseStamp parses the reply to ~definitionstamp.
func ParseStamp(b []byte) Stamp {
	_, rest := reply.Parse(b)
	generation, rest := reply.Parse(rest)
	digest, _ := reply.Parse(rest)
	return Stamp{uint64(generation.Int), uint64(digest.Int)}
}

// ~getdefinitions replies with the shard's table, for keyspace.DecodeDefinitions.
var getSpec = stepSpec(901, "~getdefinitions", 1, command.ReadOnly)

func get(c *engine.Ctx) { c.Out.Bulk(c.KS.Definitions().Encode()) }

// ~patchdefinitions <patch> applies the output of keyspace.Definitions.Diff. It replies with OK, or undoes the call.
var patchSpec = stepSpec(902, "~patchdefinitions", 2, command.Write)

func patch(c *engine.Ctx) {
	next, err := c.KS.Definitions().Patch(c.Args[1])
	if err != nil {
		undoCall(c, err)
		return
	}
	c.KS.SetDefinitions(next)
	c.CountChanges(1)
	c.Out.OK()
}

// ~exposechanges lets the searches of a transaction see its changes so far. It replies with OK.
var exposeSpec = stepSpec(935, "~exposechanges", 1, command.ReadOnly)

func expose(c *engine.Ctx) {
	if c.KS.Indexed {
		if c.ExceedsBudget(c.KS.IndexSource.CommitWork(c.KS.Writer)) {
			return
		}
		c.KS.IndexSource.Expose()
	}
	c.Out.OK()
}

// undoCall replies with an error that rolls back the whole call.
func undoCall(c *engine.Ctx, err error) {
	c.Out.Error(reply.Error("ERR " + err.Error() + reply.Undone))
}
