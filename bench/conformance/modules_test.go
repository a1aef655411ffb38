package conformance

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/redistest"
	"github.com/troupedb/troupe/bench/slowtest"
)

// modulesTestdata holds the cases that are recorded from a redis-server with modules.
const modulesTestdata = "testdata-modules"

var moduleArgs = []string{"--enable-debug-command", "yes"}

func moduleFiles(t *testing.T) []*File {
	t.Helper()
	files, err := Load(modulesTestdata)
	if err != nil || len(files) == 0 {
		t.Fatalf("%d case files: %v", len(files), err)
	}
	return files
}

func TestTargetEqualsModulesGolden(t *testing.T) {
	if *rewrite {
		t.Skip("skipped with -rewrite")
	}
	t.Run("one node", func(t *testing.T) {
		slowtest.Everyday(t)
		Run(t, NewPool(target.Start(t, target.Options{Args: moduleArgs, Shadows: true}).Addr), moduleFiles(t))
	})
	t.Run("paged documents", func(t *testing.T) {
		slowtest.BeforeMerge(t)
		args := append([]string{"--json-max-packed-bytes", "32"}, moduleArgs...)
		Run(t, NewPool(target.Start(t, target.Options{Args: args, Shadows: true}).Addr), moduleFiles(t))
	})
	t.Run("three nodes", func(t *testing.T) {
		slowtest.BeforeMerge(t)
		nodes, clients := startNodes(t, make([]string, 3), moduleArgs...)
		for _, c := range clients {
			c.Close() // Each case would otherwise wait for this connection to close.
		}
		Run(t, NewPool(nodes[1].Addr), moduleFiles(t))
	})
}

// TestLongJSONReads runs reads that are too slow for an event loop.
func TestLongJSONReads(t *testing.T) {
	const items = 50_000
	conn := redistest.Dial(t, target.Start(t, target.Options{Args: moduleArgs}).Addr)
	document := "[" + strings.Repeat(`{"n":1,"s":"some text"},`, items) + "0]"
	conn.Raw("JSON.SET", "k", "$", document)
	bulk := func(text string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text) }
	longPath := "JSON.MGET a b c " + strings.Repeat("x", 1<<20)
	repeatedKey := "JSON.MGET " + strings.Repeat("k ", items) + "$..none"
	for line, want := range map[string]string{
		repeatedKey:                fmt.Sprintf("*%d\r\n", items) + strings.Repeat(bulk("[]"), items),
		longPath:                   "-ERR the path is too long for this many keys; nothing was done\r\n",
		"JSON.GET k":               bulk(document),
		"JSON.GET k $":             bulk("[" + document + "]"),
		"JSON.GET k $[*]":          bulk(document),
		"JSON.MGET k .":            "*1\r\n" + bulk(document),
		"JSON.DEBUG MEMORY k $..n": fmt.Sprintf("*%d\r\n", items) + strings.Repeat(":1\r\n", items),
	} {
		if got := string(conn.Raw(strings.Fields(line)...)); got != want {
			t.Errorf("%.80s: got %.80q, want %.80q", line, got, want)
		}
	}
}

// TestDeletedFiltersCountUntilCommit creates and deletes filters in one script, whose journal keeps all of them.
func TestDeletedFiltersCountUntilCommit(t *testing.T) {
	conn := redistest.Dial(t, target.Start(t, target.Options{Args: []string{"--maxmemory", "32mb"}}).Addr)
	const script = "for i = 1, 20 do redis.call('CF.RESERVE', 'k', 8000000) redis.call('DEL', 'k') end"
	if got := string(conn.Raw("EVAL", script, "1", "k")); !strings.Contains(got, "OOM") {
		t.Errorf("got %q", got)
	}
}

// TestEachVectorIsOneRecord checks the exact count on a single node, because the golden case must allow for a replica.
func TestEachVectorIsOneRecord(t *testing.T) {
	conn := redistest.Dial(t, target.Start(t, target.Options{Args: moduleArgs}).Addr)
	const create = "FT.CREATE i ON JSON SCHEMA $[*] AS v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2"
	conn.Raw(strings.Fields(create)...)
	conn.Raw("JSON.SET", "a", "$", "[[1],[2]]")
	conn.Raw("FT.SEARCH", "i", "*", "NOCONTENT") // A search waits until the document has been indexed.
	if got := string(conn.Raw("FT.INFO", "i")); !strings.Contains(got, "+num_records\r\n:2\r\n") {
		t.Errorf("got %q, want num_records 2", got)
	}
}

// TestJSONMSetIsRolledBack sets values that exceed the limit of a document only together.
func TestJSONMSetIsRolledBack(t *testing.T) {
	nodes, _ := startNodes(t, make([]string, 2), append([]string{"--proto-max-bulk-len", "1mb"}, moduleArgs...)...)
	conn, value := redistest.Dial(t, nodes[0].Addr), `"`+strings.Repeat("x", 600_000)+`"`
	for _, key := range strings.Fields("a b c d") {
		conn.Raw("JSON.SET", key, "$", "{}")
		mset := []string{"JSON.MSET", "other", "$", "1", key, "$.x", value, key, "$.y", value}
		script := append([]string{"EVAL", "return redis.pcall(unpack(ARGV))", "2", "other", key}, mset...)
		for _, args := range [][]string{mset, script} {
			got := string(conn.Raw(args...)) + string(conn.Raw("JSON.MGET", "other", key, "."))
			if !strings.HasSuffix(got, "; nothing was done\r\n*2\r\n$-1\r\n$2\r\n{}\r\n") {
				t.Errorf("%s on %s: got %.200q", args[0], key, got)
			}
		}
	}
}

func TestModulesGoldenEqualsLiveRedis(t *testing.T) {
	checkGoldenFiles(t, moduleFiles(t), 1, func(t *testing.T, _ startFunc) string {
		return target.StartRedis8WithModules(t, "--enable-debug-command", "yes").Addr
	})
}
