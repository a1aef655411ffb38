package ft

import (
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/search/lexicon"
)

var dictAddSpec = command.Spec{
	Name:       "ft.dictadd",
	Number:     950,
	Group:      command.GroupModule,
	Module:     command.SearchModule,
	Since:      "1.4.0",
	Summary:    "Adds terms to a dictionary for spelling correction",
	Complexity: "O(N + M) for N terms, where M is the size of all definitions",
	Arity:      -3,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        command.CatWrite | command.CatSearch,
	Route:      command.RouteBroadcast,
	Args:       []command.Arg{stringArg("dict"), termsArg},
}

var dictDelSpec = command.Spec{
	Name:       "ft.dictdel",
	Number:     951,
	Group:      command.GroupModule,
	Module:     command.SearchModule,
	Since:      "1.4.0",
	Summary:    "Deletes terms from a dictionary",
	Complexity: "O(N + M) for N terms, where M is the size of all definitions",
	Arity:      -3,
	Flags:      command.Write | command.Module,
	ACL:        command.CatWrite | command.CatSearch,
	Route:      command.RouteBroadcast,
	Args:       []command.Arg{stringArg("dict"), termsArg},
}

var dictDumpSpec = command.Spec{
	Name:       "ft.dictdump",
	Number:     952,
	Group:      command.GroupModule,
	Module:     command.SearchModule,
	Since:      "1.4.0",
	Summary:    "Returns the terms of a dictionary",
	Complexity: "O(N log N) for N terms",
	Arity:      2,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatSearch,
	Route:      command.RouteBroadcast,
	Args:       []command.Arg{stringArg("dict")},
}

var spellCheckSpec = command.Spec{
	Name:       "ft.spellcheck",
	Number:     953,
	Group:      command.GroupModule,
	Module:     command.SearchModule,
	Since:      "1.4.0",
	Summary:    "Suggests corrections for the terms of a query that an index lacks",
	Complexity: "O(N * M) for N terms in the query, and M in the index and the dictionaries",
	Arity:      -3,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatSearch,
	Route:      command.RouteBroadcast,
	Args: []command.Arg{
		stringArg("index"), stringArg("query"),
		optionArg("DISTANCE", integerArg("distance")),
		optionArg("TERMS", stringArg("include-or-exclude"), stringArg("dict")),
		optionArg("DIALECT", integerArg("dialect")),
	},
}

var termsArg = command.Arg{Name: "term", Type: command.ArgString, Multiple: true}

// lockWords is lockTables for a command on synonyms or dictionaries, which may sort all words of the table.
func lockWords(t *saga.Tx) *shardTables {
	const bytesPerTerm, bytesPerWord = 160, 4
	t.Mode().RestartIfLarge(len(t.Args) + argbuf.Size(t.Args))
	t.Reserve(argbuf.Size(t.Args) + len(t.Args)*bytesPerTerm)
	tables := lockTables(t)
	t.Mode().RestartIfLarge(tables.newest.Size() / bytesPerWord)
	return tables
}

// editDictionary returns the program of FT.DICTADD or FT.DICTDEL.
func editDictionary(edit func(lexicon.Dictionary, [][]byte) (*keyspace.Definitions, int, error)) saga.Program {
	return func(t *saga.Tx) {
		tables := lockWords(t)
		next, changed, err := edit(lexicon.DictionaryOf(tables.newest, string(t.Args[1])), t.Args[2:])
		if err != nil {
			t.Out.Error(errorReply(err))
			return
		}
		tables.store(next)
		t.Out.Int(int64(changed))
	}
}

func dictDump(t *saga.Tx) {
	words := slices.Sorted(lexicon.DictionaryOf(lockWords(t).newest, string(t.Args[1])).Words)
	t.Out.Set(len(words))
	for _, word := range words {
		t.Out.BulkString(word)
	}
}
