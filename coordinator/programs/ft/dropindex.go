package ft

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/schema"
)

var dropIndexSpec = command.Spec{
	Name:       "ft.dropindex",
	Number:     896,
	Group:      command.GroupModule,
	Module:     command.SearchModule,
	Since:      "2.0.0",
	Summary:    "Deletes a search index, and optionally its documents",
	Complexity: "O(1), or O(N) with DD, where N is the number of keys in the database",
	Arity:      -2,
	Flags:      command.Write | command.Module,
	ACL:        command.CatWrite | command.CatSlow | command.CatDangerous | command.CatSearch,
	Route:      command.RouteBroadcast,
	Args: []command.Arg{
		{Name: "index", Type: command.ArgString},
		{Name: "dd", Type: command.ArgPureToken, Token: "DD", Optional: true},
	},
}

const (
	// Redis OM for Node.js requires this spelling.
	errDropUnknownIndex reply.Error = "Unknown Index name"
	errDropArgument     reply.Error = "Unknown argument"
	errDropOlderKeys    reply.Error = "ERR DD is not supported for an index that was imported or has " +
		"SKIPINITIALSCAN, because it could delete keys that are older than the index. To delete those too, " +
		"drop the index without DD, create it again without that option, and retry"
)

func dropIndex(t *saga.Tx) error {
	if len(t.Args) > 3 {
		return reply.WrongArity(t.Cmd.DisplayName())
	}
	name, tables := string(t.Args[1]), lockTables(t)
	encoded, exists := tables.newest.Get(keyspace.IndexDefinition, name)
	if !exists {
		return errDropUnknownIndex
	}
	t.Mode().RestartIfLarge(len(encoded))
	def, err := schema.Decode(encoded)
	if err != nil {
		return err
	}
	if err := CheckRead(t, def); err != nil {
		return err
	}
	if len(t.Args) == 3 {
		if !engine.IsKeyword(t.Args[2], "DD") {
			return errDropArgument
		}
		if def.HasSkipInitialScan {
			return errDropOlderKeys
		}
		if err := CheckWrite(t, def); err != nil {
			return err
		}
		t.Mode().RestartIfOnEventLoop()
		tables.store(tables.newest)
		dropDocuments(t)
	}
	tables.store(tables.newest.Without(keyspace.IndexDefinition, name))
	return nil
}

// dropDocuments deletes the keys of the index that the command names. Each round takes one chunk from every shard.
func dropDocuments(t *saga.Tx) {
	defer func(db int) { t.DB = db }(t.DB)
	t.DB = 0
	cmd, elements := t.Find("~dropdocuments"), num.AppendInt(nil, int64(t.Env().Chunks.PerStep))
	stepAt := func(shard int, position int64) saga.Step {
		return saga.Step{Cmd: cmd, Shard: shard, Args: [][]byte{nil, t.Args[1], num.AppendInt(nil, position), elements}}
	}
	var steps []saga.Step
	for shard := range t.Shards() {
		steps = append(steps, stepAt(shard, 0))
	}
	for mark := t.Mark(); len(steps) > 0; t.DropReplies(mark) {
		t.Do(steps)
		var unfinished []saga.Step
		for i := range steps {
			if next, _ := reply.Parse(steps[i].Reply); next.Int != 0 {
				unfinished = append(unfinished, stepAt(steps[i].Shard, next.Int))
			}
		}
		steps = unfinished
		t.Mode().ThrottleLog()
		t.Mode().Yield()
	}
}
