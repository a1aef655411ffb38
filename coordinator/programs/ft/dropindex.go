package ft

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/definitions"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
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
	tables := lockTables(t)
	name := definitions.Resolve(tables.newest, string(t.Args[1]))
	if !definitions.HasIndex(tables.newest, name) {
		return errDropUnknownIndex
	}
	def, err := findIndex(t, tables.newest, name)
	if err != nil {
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
		dropDocuments(t, []byte(name))
	}
	tables.store(definitions.WithoutIndex(tables.newest, name))
	return nil
}

// dropDocuments deletes the keys of an index. Each round takes one chunk from every shard.
func dropDocuments(t *saga.Tx, index []byte) {
	defer func(db int) { t.DB = db }(t.DB)
	t.DB = 0
	cmd, elements := t.Find("~dropdocuments"), num.AppendInt(nil, int64(t.Env().Chunks.PerStep))
	stepAt := func(shard int, position int64) saga.Step {
		return saga.Step{Cmd: cmd, Shard: shard, Args: [][]byte{nil, index, num.AppendInt(nil, position), elements}}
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
