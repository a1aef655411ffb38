package main

import (
	"regexp"
	"testing"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
)

func TestIndexesAreVisible(t *testing.T) {
	node := servertest.Start(t, func(cfg *server.Config) { cfg.Console.Port = 9121 }) // or the next free port
	c := servertest.Dial(t, node)
	const name = "a:b,\xff"
	c.Expect("FT.CREATE "+name+" SCHEMA n NUMERIC", "+OK")
	c.Expect("FT.SEARCH "+name+" * TIMEOUT 0", "[:0]")
	for _, document := range []string{"x n 1", "y n 2", "z n text"} {
		c.Expect("HSET "+document, ":1")
	}
	c.Expect("FT.SEARCH "+name+" * LIMIT 0 0 TIMEOUT 0", "[:2]")
	metrics := consolePage(t, node, "/metrics")
	for _, tc := range []struct{ text, pattern string }{
		{statusOf(t, node), `\na:b%2C%FF +2 +[1-9].*B +1 +ready\n`},
		{statusOf(t, node, "--json"), `"indexes": \[\s+{\s+"name": "a:b%2C%FF",\s+"documents": 2,\s+` +
			`"bytes": [1-9]\d*,\s+"failures": 1,\s+"progress": 1\s`},
		{c.Info("troupe_index0"), `^name=a:b%2C%FF,documents=2,bytes=[1-9]\d*,failures=1,percent_indexed=100$`},
		{c.Info("search_fields_numeric"), `^Numeric=1,IndexErrors=1$`},
		{c.Info("search_errors_indexing_failures"), `^1$`},
		{c.Info("search_used_memory_indexes"), `^[1-9]`},
		{metrics, `\ntroupe_index_documents{index="a:b%2C%FF"} 2\n`},
		{metrics, `\ntroupe_index_memory_bytes{.*} [1-9]`},
		{metrics, `\ntroupe_index_failures{.*} 1\n`},
		{metrics, `\ntroupe_index_backfill_ratio{.*} 1\n`},
	} {
		if !regexp.MustCompile(tc.pattern).MatchString(tc.text) {
			t.Errorf("%s is not in\n%s", tc.pattern, tc.text)
		}
	}
}
