package server_test

import (
	"testing"

	"github.com/troupedb/troupe/shard/search/call"
)

func TestSearchSettings(t *testing.T) {
	t.Parallel()
	nodes, _ := startWithDocuments(t, 0)
	c, settings := dialAs(t, nodes[0]), &nodes[0].Coordinator.Env.Shards.Search.Settings
	if got := *settings.Load(); got != call.DefaultSettings {
		t.Errorf("the defaults are %+v", got)
	}
	c.expect("FT.CONFIG SET ON_TIMEOUT RETURN", "only 'fail' is supported")
	c.expect("CONFIG SET search-min-stem-len 3", "only '4' is supported")
	c.expect("FT.CONFIG HELP *", "WORKERS Description This option has no effect")

	// Only the coordinator has received this change.
	if err := nodes[0].Settings.Adopt([]string{
		"search-default-dialect", "2", "search-default-scorer", "HAMMING", "search-index-cursor-limit", "1",
		"search-timeout", "0", "search-cursor-max-idle", "9223372036854775807",
	}); err != nil {
		t.Fatal(err)
	}
	c.expect("FT.SEARCH i @n>=0 NOCONTENT WITHSCORES", "5 doc:0 0 doc:1 0")
	c.expect("FT.INFO i", "index_capacity 1 ")
	openCursor(c, aggregateByOne)
	c.expect(aggregateByOne, "INDEX_CURSOR_LIMIT of 1 ")
	d := call.Decoder{Rest: settings.Load().Append(nil)}
	if got := *d.Settings(); got != *settings.Load() {
		t.Errorf("other nodes receive %+v", got)
	}
}
