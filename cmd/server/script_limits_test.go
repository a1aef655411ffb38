package server_test

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/troupedb/troupe/bench/slowtest"
)

// infoStat returns a numeric field from the memory or stats section of INFO.
func infoStat(t *testing.T, c *redis.Client, name string) int {
	t.Helper()
	match := regexp.MustCompile(`(?m)^` + name + `:(\d+)`).FindStringSubmatch(do(t, c, "INFO", "memory", "stats"))
	if match == nil {
		t.Fatalf("INFO has no field %s", name)
	}
	n, _ := strconv.Atoi(match[1])
	return n
}

func TestEvalScriptsAreEvicted(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	_, clients := startStaticCluster(t, 1, 4, false)
	c := clients[0]
	const loaded, frequent = "return 'loaded'", "return 'frequent'"
	expect(t, c, "loaded", "EVAL", loaded, 0)
	expect(t, c, sha(loaded), "SCRIPT", "LOAD", loaded)
	expect(t, c, "frequent", "EVAL", frequent, 0)
	for i := range 700 {
		expect(t, c, strconv.Itoa(i), "EVAL", fmt.Sprint("return ", i), 0)
		if i%100 == 0 {
			expect(t, c, "frequent", "EVALSHA", sha(frequent), 0)
		}
	}
	expect(t, c, "[1 1 0 1]", "SCRIPT", "EXISTS", sha(loaded), sha(frequent), sha("return 0"), sha("return 699"))
	cached, evicted := infoStat(t, c, "number_of_cached_scripts"), infoStat(t, c, "evicted_scripts")
	if bytes := infoStat(t, c, "used_memory_scripts"); cached != 501 || evicted != 201 || bytes > 2000*cached {
		t.Errorf("%d scripts take %d bytes, and %d were evicted", cached, bytes, evicted)
	}
	expect(t, c, "OK", "SCRIPT", "FLUSH")
	if bytes := infoStat(t, c, "used_memory_scripts"); bytes != 0 {
		t.Errorf("%d bytes remain after SCRIPT FLUSH", bytes)
	}
}

func TestNoOpCommandsAddNoCatalogEntries(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	_, clients := startCluster(t, 1)
	c, padding := clients[0], strings.Repeat("x", 40_000)
	repeat := func() {
		// The second script is too large for the catalog.
		for _, body := range []string{"--" + padding, "--" + strings.Repeat(padding, 15)} {
			expect(t, c, sha(body), "SCRIPT", "LOAD", body)
		}
		expect(t, c, "lib", "FUNCTION", "LOAD", "REPLACE",
			"#!lua name=lib\nredis.register_function('f', function() end) --"+padding)
		expect(t, c, "OK", "CONFIG", "SET", "slowlog-max-len", "77")
		expect(t, c, "OK", "ACL", "SETUSER", "user", "on", "~"+padding, "+get")
	}
	repeat()
	before := infoStat(t, c, "troupe_catalog_log_index")
	const rounds = 20
	for range rounds {
		repeat()
	}
	// The cluster may add a few entries of its own meanwhile.
	if added := infoStat(t, c, "troupe_catalog_log_index") - before; added >= rounds {
		t.Errorf("%d rounds of commands that change nothing added %d entries", rounds, added)
	}
}

// A long script is compiled off the event loop, which takes a different code path in each of these commands.
func TestLongScripts(t *testing.T) {
	skipLargeRequests(t)
	t.Parallel()
	_, clients := startStaticCluster(t, 2, 4, false)
	var numbers strings.Builder
	for i := range 30_000 {
		fmt.Fprint(&numbers, i, ",")
	}
	body := func(index int) string { return fmt.Sprintf("return ({%s})[%d]", &numbers, index) }
	expect(t, clients[0], sha(body(30_000)), "SCRIPT", "LOAD", body(30_000))
	expect(t, clients[1], "29999", "EVALSHA", sha(body(30_000)), 1, "k")
	expect(t, clients[0], "0", "EVAL_RO", body(1), 1, "k")
	expect(t, clients[1], "1", "EVAL", "return loadstring(ARGV[1])()", 0, body(2))
	replies, err := clients[0].TxPipelined(t.Context(), func(p redis.Pipeliner) error {
		p.Incr(t.Context(), "counter")
		p.ScriptLoad(t.Context(), body(3))
		p.FunctionLoad(t.Context(), "#!lua name=lib\nredis.register_function('f', function() "+body(4)+" end)")
		p.EvalSha(t.Context(), sha(body(3)), nil)
		p.FCall(t.Context(), "f", nil)
		return nil
	})
	if err != nil || replies[3].(*redis.Cmd).Val() != int64(2) || replies[4].(*redis.Cmd).Val() != int64(3) {
		t.Errorf("the transaction failed: %v", err)
	}
	expect(t, clients[1], "1", "GET", "counter")
	expect(t, clients[0], "ERR Error compiling script (new function): user_script:1: chunk has more than 500000 tokens",
		"EVAL_RO", "return {"+strings.Repeat("1,", 300_000)+"}", 0)
}
