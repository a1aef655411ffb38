package robustness

import (
	"fmt"
	"maps"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/troupedb/troupe/bench/slowtest"
)

// documentedPatternChange returns the arguments of `troupe cluster` with which the guide adds a pattern to its keys.
func documentedPatternChange(t *testing.T) string {
	t.Helper()
	match := regexp.MustCompile("(?s)# Add a pattern to existing keys\n.*?```sh\n *troupe cluster ([^\n]+)\n *```").
		FindStringSubmatch(readText(t, "../../docs/operating/scaling.md"))
	if match == nil {
		t.Fatal("the guide has no command that adds a pattern to existing keys")
	}
	return strings.ReplaceAll(match[1], "'", "") + " --yes"
}

// ageKeys makes the keys of databases 0 and 9 look unused for a minute, and returns their values and expiry times.
func ageKeys(n *node) map[string]string {
	t, contents := n.c.t, map[string]string{}
	t.Helper()
	for _, db := range []int{0, 9} {
		c, ctx := redis.NewClient(&redis.Options{Addr: n.addr(), DB: db, ReadTimeout: waitTimeout}), t.Context()
		for _, key := range c.Keys(ctx, "*").Val() {
			value, expiry := c.Dump(ctx, key).Val(), max(0, c.PExpireTime(ctx, key).Val().Milliseconds())
			if err := c.Do(ctx, "RESTORE", key, expiry, value, "REPLACE", "ABSTTL", "IDLETIME", 60).Err(); err != nil {
				t.Fatal(err)
			}
			contents[fmt.Sprint(db, " ", key)] = fmt.Sprint(expiry, " ", value)
		}
		c.Close()
	}
	return contents
}

// TestKeyPatternForExistingKeys follows the guide, and makes the mistakes that an operator could make on the way.
func TestKeyPatternForExistingKeys(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	n, add := startCluster(t, 3, "--shards", "6").nodes[0], documentedPatternChange(t)
	remove := strings.Replace(add, " add ", " remove ", 1)
	n.mustRun("RPUSH bull:q:wait 1 2", "XADD bull:q:events 1-1 a b", "XGROUP CREATE bull:q:events g 0",
		"SET bull:q:lock x EXAT 4102444800", "SET bull:q:id 2", "COPY bull:q:id bull:q:id DB 9", "HSET bull:q:1 a b",
		"HEXPIREAT bull:q:1 4102444800 FIELDS 1 a", "MSET bull:q:{tag} 1 bull:}:\xff{ 2 bull:other 3")
	want := ageKeys(n)
	expectUnchanged := func() {
		t.Helper()
		if got := ageKeys(n); len(got) != 9 || !maps.Equal(got, want) {
			t.Fatalf("the keys are %q, want %q", got, want)
		}
	}
	n.expectCLI("key-pattern add bull:*:", 1, "--rename-keys")
	n.expectCLI(strings.TrimSuffix(add, " --yes"), 1, "Pass --yes")

	n.mustRun("CONFIG SET maxmemory-policy allkeys-lru")
	n.expectCLI(add, 1, "could evict keys")
	n.mustRun("CONFIG SET maxmemory-policy noeviction")

	application, stopped := n.client(1), make(chan struct{})
	n.mustRun("GET bull:q:id")
	go func() {
		defer close(stopped)
		for application.Get(t.Context(), "bull:q:id").Err() == nil {
			time.Sleep(pollInterval)
		}
	}()
	n.expectCLI(add, 1, `"bull:q:id" in database 0 was used in the last`)
	application.Close()
	<-stopped
	expectUnchanged()

	// The change fails after the keys have been renamed.
	n.mustRun("ACL SETUSER limited on >p ~* +@all -troupe|key-pattern")
	n.expectCLI(add+" --user limited --pass p", 1, "All keys have their original names")
	expectUnchanged()

	// The command was killed before it had added the pattern.
	const interrupt = "RENAME bull:q:id troupe-renamed:bull:*:{bull:q:}bull:q:id"
	n.mustRun(interrupt)
	n.expectCLI(add, 0, "is active")
	expectUnchanged()
	if slotOf(t, n, "bull:q:wait") != slotOf(t, n, "bull:q:id") {
		t.Error("the keys have different slots")
	}

	// It was killed afterwards, and the application was started too early.
	n.mustRun(interrupt, "SET bull:q:id new")
	n.expectCLI(add, 1, "cannot get its name back")
	if got := n.mustDo("GETDEL", "bull:q:id"); got != "new" {
		t.Errorf("the application's value was replaced by %q", got)
	}
	n.expectCLI(add, 0, "is active")
	expectUnchanged()

	n.expectCLI(remove, 0, "was removed")
	expectUnchanged()
	if patterns := n.mustStatus().KeyPatterns; len(patterns) > 0 {
		t.Errorf("the patterns are still %q", patterns)
	}
}
