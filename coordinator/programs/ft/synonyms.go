package ft

import (
	"maps"
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/search/lexicon"
)

var synUpdateSpec = command.Spec{
	Name:       "ft.synupdate",
	Number:     948,
	Group:      command.GroupModule,
	Module:     command.SearchModule,
	Since:      "1.2.0",
	Summary:    "Adds terms to a synonym group of an index",
	Complexity: "O(N + M) for N terms, where M is the size of all definitions",
	Arity:      -4,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        command.CatWrite | command.CatSearch,
	Route:      command.RouteBroadcast,
	Args:       []command.Arg{stringArg("index"), stringArg("group"), optionArg("SKIPINITIALSCAN"), termsArg},
}

var synDumpSpec = command.Spec{
	Name:       "ft.syndump",
	Number:     949,
	Group:      command.GroupModule,
	Module:     command.SearchModule,
	Since:      "1.2.0",
	Summary:    "Returns the synonym groups of each term of an index",
	Complexity: "O(N log N) for N terms",
	Arity:      2,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatSearch,
	Route:      command.RouteBroadcast,
	Args:       []command.Arg{stringArg("index")},
}

func synUpdate(t *saga.Tx) error {
	tables := lockWords(t)
	synonyms, err := findSynonyms(t, tables.newest)
	if err != nil {
		return err
	}
	next, err := synonyms.Add(lexicon.ParseUpdate(t.Args[2:]))
	if err != nil {
		return err
	}
	tables.store(next)
	return nil
}

func synDump(t *saga.Tx) {
	synonyms, err := findSynonyms(t, lockWords(t).newest)
	if err != nil {
		t.Out.Error(errorReply(err))
		return
	}
	groups := synonyms.All()
	t.Out.Map(len(groups))
	for _, word := range slices.Sorted(maps.Keys(groups)) {
		t.Out.BulkString(word)
		t.Out.Array(len(groups[word]))
		for _, group := range groups[word] {
			t.Out.BulkString(group)
		}
	}
}

// findSynonyms returns the synonyms of the index that the command names.
func findSynonyms(t *saga.Tx, table *keyspace.Definitions) (lexicon.Synonyms, error) {
	def, err := findIndex(t, table, string(t.Args[1]))
	if err != nil {
		return lexicon.Synonyms{}, err
	}
	return lexicon.SynonymsOf(table, def.Name), nil
}
