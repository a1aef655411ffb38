package robustness

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// searchIndexes creates indexes with every option that FT.INFO shows.
const searchIndexes = "FT.CREATE plain SCHEMA t TEXT|FT.CREATE dropped SCHEMA n NUMERIC|" +
	"FT.CREATE deleted PREFIX 1 old: SCHEMA n NUMERIC|FT.CREATE unindexed SCHEMA n NUMERIC NOINDEX|" +
	"FT.CREATE options PREFIX 2 doc: x LANGUAGE german LANGUAGE_FIELD l SCORE 0.5 SCORE_FIELD s PAYLOAD_FIELD p " +
	"MAXTEXTFIELDS NOOFFSETS NOFREQS STOPWORDS 2 a b SCHEMA t AS text TEXT WEIGHT 2.5 NOSTEM WITHSUFFIXTRIE " +
	"INDEXEMPTY INDEXMISSING SORTABLE UNF c TAG SEPARATOR / CASESENSITIVE n NUMERIC SORTABLE NOINDEX g GEO " +
	"plan GEOSHAPE FLAT INDEXMISSING area GEOSHAPE " +
	"v VECTOR HNSW 10 TYPE FLOAT16 DIM 2 DISTANCE_METRIC IP M 8 EF_CONSTRUCTION 50 INDEXMISSING|" +
	"FT.ALIASADD kept options|FT.ALIASADD moved dropped|FT.ALIASADD removed options|FT.ALIASADD orphan plain|" +
	"FT.CREATE altered SCHEMA t TEXT|FT.ALTER altered SCHEMA ADD weight NUMERIC|" +
	"FT.CREATE names SCHEMA q TEXT NOSTEM PHONETIC dm:en|" +
	"FT.CREATE sounds SCHEMA c TAG q TEXT NOSTEM PHONETIC dm:fr t TEXT " +
	"r AS a-b TEXT PHONETIC dm:en u TEXT NOSTEM|" +
	"FT.SYNUPDATE sounds greetings hello Hi|FT.SYNUPDATE plain lost x y|FT.DICTADD slang Hiya yo|FT.DICTADD gone x|" +
	"FT.CREATE flat SCORE 0 NOFIELDS STOPWORDS 0 SCHEMA f VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2"

const (
	searchDocuments = "HSET doc:1 t hello n 1|HSET old:1 n 1|HSET old:2 n text|" +
		"HSET q q fone|HSET r r fone|HSET u u fone"
	searchValues = searchIndexes + "|" + searchDocuments
	searchJSON   = `FT.CREATE json ON JSON SCHEMA $.c AS c TAG SORTABLE $.n NUMERIC|JSON.SET doc:2 $ {"c":"x"}`
)

// searchWrites uses every write command of the search module.
const searchWrites = "FT.CREATE later PREFIX 1 doc: SCHEMA n NUMERIC|FT.DROPINDEX deleted DD|" +
	"FT.ALIASUPDATE moved later|FT.ALIASADD added dropped|FT.DROPINDEX added|FT.ALIASADD added unindexed|" +
	"FT.ALIASDEL removed|FT.ALTER later SCHEMA ADD t TEXT|FT.ALTER added SCHEMA ADD c TAG|" +
	"FT.SYNUPDATE sounds greetings SKIPINITIALSCAN hey|FT.SYNUPDATE kept pets cat dog|" +
	"FT.DICTADD slang howdy|FT.DICTDEL slang yo|FT.DICTDEL gone x|FT.DICTADD new x|" +
	"MULTI|FT.DROPINDEX plain|HSET doc:3 t x n 3|FT.CREATE plain SCHEMA t TAG|EXEC"

// readIndexes returns the definition, synonyms and documents of each index, the aliases and the dictionaries.
func readIndexes(t *testing.T, addr string) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, v := range mustDoAt(t, addr, "FT._LIST").Elems {
		name := string(v.Text)
		var info map[string]client.Value
		eventually(t, "the backfill of "+name, func() bool {
			info = namedFields(mustDoAt(t, addr, "FT.INFO", name))
			return string(info["indexing"].Text) == "0"
		})
		var lines []string
		for _, part := range []string{"index_options", "index_definition", "attributes", "stopwords_list"} {
			lines = append(lines, part+" "+quoteReply(info[part]))
		}
		for _, key := range mustDoAt(t, addr, "FT.SEARCH", name, "*", "NOCONTENT", "LIMIT", "0", "1000").Elems {
			lines = append(lines, string(key.Text))
		}
		for _, key := range mustDoAt(t, addr, "FT.SEARCH", name, "hi|phone", "NOCONTENT").Elems {
			lines = append(lines, "expanded "+string(key.Text))
		}
		for word, groups := range namedFields(mustDoAt(t, addr, "FT.SYNDUMP", name)) {
			lines = append(lines, word+" "+quoteReply(groups))
		}
		slices.Sort(lines)
		all[name] = strings.Join(lines, "\n")
	}
	for _, name := range []string{"slang", "gone", "new"} {
		all["dictionary "+name] = quoteReply(mustDoAt(t, addr, "FT.DICTDUMP", name))
	}
	conn := dial(t, addr)
	for _, alias := range []string{"kept", "moved", "removed", "orphan", "added"} {
		info, err := conn.Do(clusterTimeout, "FT.INFO", alias)
		if err != nil {
			t.Fatal(err)
		}
		all["alias "+alias] = string(namedFields(info)["index_name"].Text)
	}
	return all
}

// TestImportOfIndexes imports and checks the recorded data of a server with the search module.
func TestImportOfIndexes(t *testing.T) {
	t.Parallel()
	source := loadRecording(t, "search_source.txt", func(addr string) {
		writeModules(t, addr, searchValues+"|"+searchJSON+"|FT.CREATE greek LANGUAGE greek SCHEMA t TEXT")
		readIndexes(t, addr) // DD deletes only what has been indexed.
	}, func(addr string) {
		writeModules(t, addr, searchWrites)
		readIndexes(t, addr)
	})
	node, addr := target.Start(t, target.Options{}).Addr, source.listen("") // The node logs warnings.
	const skipped = `"greek" is not imported (ERR LANGUAGE greek is not supported)`
	troupeImport(t, node, 0, skipped, "redis://"+addr, "--yes")
	troupeImport(t, node, 0, skipped, "check")
	want := readIndexes(t, addr)
	delete(want, "greek")
	expectEntries(t, "live import", readIndexes(t, node), want)
	troupeImport(t, node, 0, "", "stop", "--yes")

	troupeImport(t, node, 0, "", "redis://"+source.listen("_FT._CREATEIFNX later SCHEMA other TAG"), "--yes")
	awaitReply(t, node, "other", "FT.INFO", "later")
	troupeImport(t, node, 1, `the search index "later" covers other keys or fields`, "check")
	troupeImport(t, node, 0, "", "stop", "--yes")

	addr = source.listen("_ft.synupdate sounds g extra|_ft.dictadd slang extra")
	troupeImport(t, node, 0, "", "redis://"+addr, "--yes")
	awaitReply(t, node, "extra", "FT.DICTDUMP", "slang")
	troupeImport(t, node, 1, `"sounds" has other synonyms`, "check")
	troupeImport(t, node, 1, `"slang" has other words`, "check")
	troupeImport(t, node, 0, "", "stop", "--yes")

	addr = source.listen("_ft.synupdate sounds g " + strings.Repeat("x", 600_000) + "|_ft.dictadd slang last")
	troupeImport(t, node, 0, "", "redis://"+addr, "--yes")
	awaitReply(t, node, "last", "FT.DICTDUMP", "slang")
	troupeImport(t, node, 0, "synonyms or dictionaries are incomplete", "check")
	troupeImport(t, node, 0, "", "stop", "--yes")

	troupeImport(t, node, 0, "Create them again with FT.CREATE", source.saveSnapshot(), "--yes")
	expectReply(t, node, "hello", "HGET", "doc:1", "t")
	expectReply(t, node, "*0", "FT._LIST")
}

// TestImportOfUnusualIndexes covers what FT.INFO and the replication stream do not show exactly.
func TestImportOfUnusualIndexes(t *testing.T) {
	t.Parallel()
	source := loadRecording(t, "search_unusual_source.txt", func(addr string) {
		writeModules(t, addr, "CONFIG SET search-default-dialect 2|HSET old n 1|"+
			"FT.CREATE partial SKIPINITIALSCAN SCHEMA n NUMERIC|FT.CREATE deleted SKIPINITIALSCAN SCHEMA n NUMERIC")
		mustDoAt(t, addr, "FT.CREATE", "line\nbreak", "SCHEMA", "c", "TAG", "SEPARATOR", "\n")
		mustDoAt(t, addr, "FT.CREATE", `app\news`, "SCHEMA", "c", "TAG", "SEPARATOR", `\`)
		mustDoAt(t, addr, "FT.CREATE", "ambiguous", "PREFIX", "1", "a\nb", "SCHEMA", "c", "TAG")
	}, func(addr string) {
		writeModules(t, addr, "HSET new n 2|FT.DROPINDEX deleted DD|FT.CREATE greek LANGUAGE greek SCHEMA t TEXT|"+
			"FT.CREATE phonetic SCHEMA t TEXT PHONETIC dm:en")
		mustDoAt(t, addr, "FT.CREATE", "exact", "PREFIX", "1", "a\nb", "SCHEMA", "c", "TAG")
		mustDoAt(t, addr, "HSET", "tags", "c", "x\ny")
	})
	node := target.Start(t, target.Options{}).Addr // The node logs warnings.
	addr := source.listen("_FT._CREATEIFNX aliased SCHEMA c TAG|_FT._DROPINDEXIFX alias _FORCEKEEPDOCS|" +
		"_FT._CREATEIFNX phonetic SCHEMA t TEXT WITHSUFFIXTRIE")
	troupeImport(t, node, 0, `search-default-dialect is "2"`, "redis://"+addr, "--yes")
	awaitReply(t, node, "WITHSUFFIXTRIE", "FT.INFO", "phonetic")
	troupeImport(t, node, 0, "are equal", "check")
	troupeImport(t, node, 0, "", "stop", "--yes")

	troupeImport(t, node, 0, "refuses DD", "redis://"+source.listen(""), "--yes")
	out := strings.Join(strings.Fields(troupeImport(t, node, 0, "are equal", "check")), " ")
	for text, want := range map[string]int{
		`"greek" is not`: 1, `"ambiguous" is not`: 1, "is not imported": 2, "refuses DD": 1, "default-dialect": 1,
	} {
		if strings.Count(out, text) != want {
			t.Errorf("want %q %d times in: %s", text, want, out)
		}
	}
	troupeImport(t, node, 0, "", "stop", "--yes")
	awaitReply(t, node, "tags", "FT.SEARCH", "line\nbreak", "@c:{y}")
	expectReply(t, node, "OK", "FT.DROPINDEX", `app\news`)
	expectReply(t, node, "OK", "FT.DROPINDEX", "exact", "DD")
	expectReply(t, node, "DD is not supported", "FT.DROPINDEX", "partial", "DD")
	expectReply(t, node, "1", "EXISTS", "old")
	expectReply(t, node, "0", "EXISTS", "new")
}

// saveSnapshot writes the recorded snapshot to a file, and returns its path.
func (r *recording) saveSnapshot() string {
	_, rest, _ := strings.Cut(r.reply(strings.Fields(fullSync)), "$")
	length, rest, _ := strings.Cut(rest, "\r\n")
	size, err := strconv.Atoi(length)
	path := filepath.Join(r.t.TempDir(), "dump.rdb")
	if err := cmp.Or(err, os.WriteFile(path, []byte(rest[:size]), 0o644)); err != nil {
		r.t.Fatal(err)
	}
	return path
}

// TestMigrationOfIndexes moves indexes from a server with the search module to a node, with and without PSYNC.
func TestMigrationOfIndexes(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	for _, rule := range []string{"+psync", "-psync"} {
		server, node := target.StartRedis8WithModules(t, immediateSync...).Addr, target.Start(t, target.Options{}).Addr
		runLines(t, server, "CONFIG SET notify-keyspace-events EA|ACL SETUSER importer on >p ~* &* +@all "+rule)
		writeModules(t, server, searchValues)
		troupeImport(t, node, 0, "", "redis://importer:p@"+server, "--yes")
		for _, writes := range []string{"PING", searchWrites, "SELECT 1|FLUSHDB|SELECT 0|" + searchValues} {
			writeModules(t, server, writes)
			troupeImport(t, node, 0, "are equal", "check")
			got, want := readIndexes(t, node), readIndexes(t, server)
			if rule == "-psync" {
				troupeImport(t, node, 0, "Aliases of search indexes may be missing", "status")
				for _, entries := range []map[string]string{got, want} {
					maps.DeleteFunc(entries, func(name, _ string) bool {
						return strings.HasPrefix(name, "alias ") || strings.HasPrefix(name, "dictionary ")
					})
				}
			}
			expectEntries(t, rule, got, want)
		}
		troupeImport(t, node, 0, "Switched", "switch")
	}
}

// TestFollowerKeepsOlderKeys checks that SKIPINITIALSCAN still prevents DD after an import from Troupe.
func TestFollowerKeepsOlderKeys(t *testing.T) {
	t.Parallel()
	follower, node := startNode(t).Addr, startNode(t).Addr
	writeModules(t, node, "FT.CREATE before SKIPINITIALSCAN SCHEMA n NUMERIC|FT.CREATE plain SCHEMA n NUMERIC")
	replicate(t, follower, node)
	writeModules(t, node, "FT.CREATE during SKIPINITIALSCAN SCHEMA n NUMERIC")
	awaitReply(t, follower, "during", "FT._LIST")
	mustDoAt(t, follower, "REPLICAOF", "NO", "ONE")
	for name, want := range map[string]string{"before": "SKIPINITIALSCAN", "during": "SKIPINITIALSCAN", "plain": "OK"} {
		expectReply(t, follower, want, "FT.DROPINDEX", name, "DD")
	}
}

// TestDownstreamIndexes checks that a follower gets all keys without another full sync, and the indexes if it can.
func TestDownstreamIndexes(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	followers := map[string]startFunc{
		"Troupe": startNode, "Modules": target.StartRedis8WithModules, "NoModules": target.StartRedis8,
	}
	for name, start := range followers {
		t.Run(name, func(t *testing.T) {
			follower, node := start(t).Addr, startNode(t).Addr
			writeModules(t, node, searchValues)
			replicate(t, follower, node)
			for _, writes := range []string{
				"PING", searchWrites, "SELECT 1|FLUSHDB", "SELECT 1|HSET doc:4 t x n 4|SWAPDB 0 1",
				"MULTI|FT.CREATE brief SCHEMA n NUMERIC|FLUSHALL|" + searchValues + "|EXEC",
			} {
				writeModules(t, node, writes+"|WAIT 1 0")
				if !maps.Equal(fieldsAt(t, follower), fieldsAt(t, node)) {
					t.Errorf("the keys differ after %.40s", writes)
				}
				if name != "NoModules" {
					expectEntries(t, fmt.Sprintf("%.40s", writes), readIndexes(t, follower), readIndexes(t, node))
				}
			}
			awaitField(t, node, "sync_full", "1")
			mustDoAt(t, follower, "REPLICAOF", "NO", "ONE")
		})
	}
}

// TestImportRefusesALoop prepares the way back too early. Another full sync would replace the indexes on both sides
// with those that the source has right after loading the cluster's snapshot, which are none.
func TestImportRefusesALoop(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	server, node := target.StartRedis8(t, immediateSync...).Addr, target.Start(t, target.Options{}).Addr
	runLines(t, server, "SET key value")
	troupeImport(t, node, 0, "", "redis://"+server, "--yes")
	host, port, _ := net.SplitHostPort(node)
	mustDoAt(t, server, "REPLICAOF", host, port)
	awaitReply(t, node, "would form a loop", "TROUPE", "IMPORT", "STATUS")
	expectReply(t, node, "value", "GET", "key")
}
