package server_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/search/schema"
)

func TestIndexDefinitions(t *testing.T) {
	t.Parallel()
	c := servertest.Dial(t, servertest.Start(t))
	c.Expect("FT.DROPINDEX b", "-Unknown Index name")
	c.Expect("FT.DROPINDEX b DD DD", "-ERR wrong number of arguments for 'FT.DROPINDEX' command")
	c.Expect("FT.CREATE b SCHEMA n NUMERIC", "+OK")
	c.Expect("FT.CREATE a SCHEMA n NUMERIC", "+OK")
	c.Expect("SELECT 1", "+OK")
	for _, line := range []string{"FLUSHDB", "HMSET doc n 1", "SWAPDB 0 1", "DEBUG RELOAD", "SELECT 0"} {
		c.Expect(line, "+OK")
		c.Expect("FT._LIST", "[+a +b]")
	}
	c.Expect("FT.SEARCH a * NOCONTENT TIMEOUT 0", `[:1 "doc"]`)
	c.Expect("DEL doc", ":1")
	for _, flush := range []string{"FLUSHDB", "FLUSHALL"} { // The shards have no keys.
		c.Expect(flush, "+OK")
		c.Expect("FT._LIST", "[]")
		c.Expect("FT.CREATE a PREFIX 1 "+strings.Repeat("x", keyspace.MaxDefinitionBytes/2)+" SCHEMA n NUMERIC", "+OK")
	}
	c.Match("FT.CREATE b PREFIX 1 "+strings.Repeat("x", keyspace.MaxDefinitionBytes/2)+" SCHEMA n NUMERIC", "1 MiB")
	c.Expect("FT.DICTADD hidden word", ":1")
	c.Match("FT.ALIASADD "+strings.Repeat("x", keyspace.MaxDefinitionBytes/2)+" a", `dictionary, "hidden"`)
	c.Match("FT.DICTADD "+strings.Repeat("x", 257)+" word", "limited to 256 bytes")
}

func TestCreatingAnIndexNeedsAccessToItsKeys(t *testing.T) {
	t.Parallel()
	c := servertest.Dial(t, servertest.Start(t))
	c.Expect("ACL SETUSER u on nopass +ft.create %R~own:*", "+OK")
	c.Expect("AUTH u any", "+OK")
	c.Match("FT.CREATE i SCHEMA n NUMERIC", "NOPERM")
	c.Expect("FT.CREATE i PREFIX 1 own: SCHEMA n NUMERIC", "+OK")
}

func TestReturnedPathsAreLimited(t *testing.T) {
	t.Parallel()
	c := servertest.Dial(t, servertest.Start(t))
	c.Expect("FT.CREATE i ON JSON SCHEMA $.n NUMERIC", "+OK")
	c.Match("FT.SEARCH i * RETURN 10"+strings.Repeat(" $"+strings.Repeat(".a", 15_000), 10), "RETURN exceeds")
}

// Redis would not have indexed the key, and so would keep it.
func TestDropIndexKeepsKeysThatWereToBeSkipped(t *testing.T) {
	t.Parallel()
	c := servertest.Dial(t, servertest.Start(t))
	c.Expect("HSET older n 1", ":1")
	c.Expect("FT.CREATE i SKIPINITIALSCAN SCHEMA n NUMERIC", "+OK")
	c.Match("FT.DROPINDEX i DD", "SKIPINITIALSCAN")
	c.Expect("FT.DROPINDEX i", "+OK")
	c.Expect("EXISTS older", ":1")
}

func TestDropIndexDeletesDocuments(t *testing.T) {
	t.Parallel()
	nodes, _ := startStaticCluster(t, 3, 4, false)
	c, watching := servertest.Dial(t, nodes[0]), servertest.Dial(t, nodes[1])
	const documents = 6000 // Each shard needs several chunks.
	c.Expect("MULTI", "+OK")
	for i := range documents {
		c.Send(fmt.Sprintf("HSET doc:%d n 1", i))
	}
	for range documents {
		c.Read()
	}
	c.Do("EXEC")
	for _, line := range []string{
		"HSET doc:invalid n text", "HSET other n 1", "SET doc:string 1", `JSON.SET doc:json $ {"n":1}`,
		"FT.CREATE idx PREFIX 1 doc: SCHEMA n NUMERIC", "SELECT 1", "HSET doc:1 n 1",
	} {
		c.Match(line, "^[+:]")
	}
	watching.Expect("WATCH doc:7", "+OK")
	c.Expect("FT.DROPINDEX idx DD", "+OK")
	c.Expect("DBSIZE", ":1")
	watching.Expect("MULTI", "+OK")
	watching.Expect("EXEC", "nil")
	watching.Expect("DBSIZE", ":4")
	watching.Expect("EXISTS doc:invalid other doc:string doc:json", ":4")
	watching.Expect("FT._LIST", "[]")
}

func TestIndexPermissions(t *testing.T) {
	t.Parallel()
	node := servertest.Start(t)
	admin, user := servertest.Dial(t, node), servertest.Dial(t, node)
	const mayNotRead, mayNotWrite, allowed = "^-NOPERM .* query", "^-NOPERM .* delete", "OK"
	for rules, want := range map[string]string{
		"~*": allowed, "~a* ~b:*": allowed, "~?:*": allowed, "%R~* %W~a:* %W~b*": allowed,
		"~a:*": mayNotRead, "~a: ~b:": mayNotRead, "~*:": mayNotRead, "~?:?*": mayNotRead, "~?[:*": mayNotRead,
		"%W~*": mayNotRead, "(~* +get)": mayNotRead, "%R~* ~a:*": mayNotWrite,
	} {
		admin.Do("FT.CREATE idx PREFIX 2 a: b: SCHEMA n NUMERIC")
		admin.Expect("ACL SETUSER u reset on nopass +@search "+rules, "+OK")
		user.Expect("AUTH u x", "+OK")
		user.Match("FT.DROPINDEX idx DD", want)
	}
}

// TestIndexesSurviveAborts undoes each kind of change with a reply that is too large.
func TestIndexesSurviveAborts(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 3} {
		nodes, _ := startStaticCluster(t, size, 4, false)
		c := servertest.Dial(t, nodes[0])
		configureAll(t, nodes, "proto-max-reply-len", "1mb")
		c.Expect("FT.CREATE idx SCHEMA n NUMERIC", "+OK")
		c.Expect("FT.ALIASADD a idx", "+OK")
		c.Expect("HSET doc n 1", ":1")
		for _, change := range []string{
			"FT.CREATE new SCHEMA t TAG", "FT.DROPINDEX idx DD", "FLUSHALL", "FT.ALIASDEL a",
			"FT.ALTER a SCHEMA ADD t TAG",
		} {
			for _, line := range []string{"MULTI", change, "SADD set member", "SRANDMEMBER set -200000"} {
				c.Do(line)
			}
			c.Match("EXEC", "nothing was done$")
			c.Expect("FT._LIST", "[+idx]")
			c.Expect("FT.SEARCH a * NOCONTENT TIMEOUT 0", `[:1 "doc"]`)
		}
		c.Expect("FT.ALTER a SCHEMA ADD t TAG", "+OK")
	}
}

// TestShardsWithDifferentDefinitions checks that the newest table prevails, and that one does among equally new ones.
func TestShardsWithDifferentDefinitions(t *testing.T) {
	t.Parallel()
	nodes, _ := startStaticCluster(t, 3, 6, false)
	c := servertest.Dial(t, nodes[0])
	change := func(f func(*keyspace.Definitions) *keyspace.Definitions) {
		nodes[1].Coordinator.Shards.Get(1).TestingCall(func(e *engine.Engine) {
			e.KS.SetDefinitions(f(e.KS.Definitions()))
		})
	}
	for i := range 30 {
		c.Expect(fmt.Sprintf("HSET doc:%d n 1", i), ":1")
	}
	const count = "FT.SEARCH idx * LIMIT 0 0 TIMEOUT 0"
	c.Expect("FT.CREATE idx SCHEMA n NUMERIC", "+OK")
	change(func(*keyspace.Definitions) *keyspace.Definitions { return nil })
	c.Expect("FT._LIST", "[+idx]")
	c.Expect(count, "[:30]")

	other, _ := schema.Parse(bytes.Fields([]byte("idx SCHEMA n TAG")))
	change(func(*keyspace.Definitions) *keyspace.Definitions {
		return new(keyspace.Definitions).With(keyspace.IndexDefinition, "idx", other.Encode())
	})
	c.Expect(count, "[:30]")

	servertest.DialAt(t, nodes[2].ClusterModeAddr()).Expect("FLUSHALL", "+OK")
	c.Expect("FT._LIST", "[]")
	c.Match(count, "(?i)no such index")
	c.Expect("FT.CREATE idx SCHEMA n NUMERIC", "+OK")
	c.Expect(count, "["+c.Do("DBSIZE")+"]")
}

func TestSearchSettingsAreAdministrative(t *testing.T) {
	t.Parallel()
	node := servertest.Start(t)
	for _, category := range []string{"admin", "dangerous"} {
		c := servertest.Dial(t, node)
		c.Expect("ACL SETUSER "+category+" on nopass +@all -@"+category, "+OK")
		c.Expect("AUTH "+category+" any", "+OK")
		c.Match("FT.CONFIG SET MAXSEARCHRESULTS 0", "^-NOPERM")
	}
}
