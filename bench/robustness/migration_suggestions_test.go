package robustness

import (
	"bytes"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
)

// suggestionWrites follows fillSuggestions. No two scores are equal, because each server has its own order for those.
const suggestionWrites = "FT.SUGADD sug pear 2.1 INCR|FT.SUGADD sug Pêche 7 PAYLOAD soft|FT.SUGDEL sug:deleted p|" +
	"MULTI|FT.SUGDEL sug:large p1500|FT.SUGADD sug:new plum -1|EXEC|RENAME sug:new sug:renamed"

// fillSuggestions adds small dictionaries, an empty one, and one that takes several batches.
func fillSuggestions(t *testing.T, addr string) {
	lines := []string{"FT.SUGADD sug pear 1 PAYLOAD green|FT.SUGADD sug:deleted p 1|FT.SUGADD sug:empty p 0"}
	for i := 1000; i < 3000; i++ {
		lines = append(lines, fmt.Sprintf("FT.SUGADD sug:large p%d %[1]d PAYLOAD %0300[1]d", i))
	}
	writeModules(t, addr, strings.Join(lines, "|"))
}

// importSuggestions imports from a source while its dictionaries change. credentials is a part of its URL.
func importSuggestions(t *testing.T, node, source, credentials string) {
	mustDoAt(t, source, "FLUSHALL")
	fillSuggestions(t, source)
	troupeImport(t, node, 0, "", "redis://"+credentials+source, "--yes")
	writeModules(t, source, suggestionWrites)
	troupeImport(t, node, 0, "are equal", "check")
	expectEntries(t, "import", readModules(t, node), readModules(t, source))
	troupeImport(t, node, 0, "", "stop", "--yes")
}

func TestSuggestionsAreImportedAndCopied(t *testing.T) {
	t.Parallel()
	node := startNode(t, "--enable-debug-command", "yes").Addr
	source := startNode(t).Addr
	fillSuggestions(t, source)
	troupeImport(t, node, 0, "", "redis://"+source, "--yes")
	writeModules(t, source, suggestionWrites)
	awaitReply(t, node, "1", "EXISTS", "sug:renamed")
	awaitReply(t, node, "0", "EXISTS", "sug:new", "sug:deleted")
	want := readModules(t, source)
	eventuallySlow(t, "equal dictionaries", func() bool { return maps.Equal(readModules(t, node), want) })
	troupeImport(t, node, 0, "", "stop", "--yes")

	mustDoAt(t, node, "COPY", "sug:large", "copy")
	digests := mustDoAt(t, node, "DEBUG", "DIGEST-VALUE", "sug:large", "copy", "sug")
	if d := digests.Elems; !bytes.Equal(d[0].Text, d[1].Text) || bytes.Equal(d[0].Text, d[2].Text) {
		t.Errorf("a key, its copy and another key have the digests %s", quoteReply(digests))
	}
}

// TestMigrationOfSuggestions imports from a server with the real module, and then makes that server follow the node.
func TestMigrationOfSuggestions(t *testing.T) {
	t.Parallel()
	server := target.StartRedis8WithModules(t, "--repl-diskless-sync-delay", "0").Addr
	runLines(t, server, "ACL SETUSER scanner on >p ~* &* +@all -psync|CONFIG SET notify-keyspace-events EA")
	for _, credentials := range []string{"", "scanner:p@"} {
		importSuggestions(t, startNode(t).Addr, server, credentials)
	}

	node := startNode(t).Addr
	fillSuggestions(t, node)
	replicate(t, server, node)
	id := infoField(t, server, "master_replid")
	writeModules(t, node, suggestionWrites+"|COPY sug:large large|COPY sug {sug}copy|COPY sug:empty empty")
	mustDoAt(t, node, "WAIT", "1", "0")
	expectEntries(t, "replication", readModules(t, server), readModules(t, node))
	if infoField(t, server, "master_replid") != id {
		t.Error("the downstream server needed another full sync")
	}
}
