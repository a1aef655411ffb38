package server_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/cmd/server/servertest"
)

func TestSwitchingAnAliasFailsNoQuery(t *testing.T) {
	t.Parallel()
	nodes, _ := startStaticCluster(t, 3, 6, false)
	admin, reader := servertest.Dial(t, nodes[0]), servertest.Dial(t, nodes[1])
	startCommands(t, nodes[0], expandCommands("x30 HSET doc:# n 1", ""))()
	admin.Expect("FT.CREATE v0 SCHEMA n NUMERIC", "+OK")
	admin.Expect("FT.ALIASADD live v0", "+OK")
	const count, queries = " @n:[1] LIMIT 0 0 TIMEOUT 0 DIALECT 2", 20
	for version := 1; version <= 20; version++ {
		name := fmt.Sprint("v", version)
		admin.Expect("FT.CREATE "+name+" SCHEMA n NUMERIC", "+OK")
		admin.Expect("FT.SEARCH "+name+count, "[:30]")
		changes := []string{
			"FT.ALIASUPDATE live " + name, fmt.Sprint("FT.DROPINDEX v", version-1), "FT.ALTER live SCHEMA ADD t TAG",
		}
		for _, change := range changes {
			admin.Send(change)
		}
		for range queries {
			reader.Expect("FT.SEARCH live"+count, "[:30]")
		}
		for _, change := range changes {
			if got := admin.Read(); got != "+OK" {
				t.Fatalf("%s: got %s", change, got)
			}
		}
		reader.Match("FT.INFO live", `index_name \+`+name+" ")
	}
}

// TestQueriesUseThePreviousSchema keeps a backfill from ending, by a lack of memory on one node.
func TestQueriesUseThePreviousSchema(t *testing.T) {
	t.Parallel()
	nodes, _ := startStaticCluster(t, 2, 4, false)
	c := servertest.Dial(t, nodes[0])
	c.Expect("FT.CREATE i SCHEMA t TEXT", "+OK")
	startCommands(t, nodes[0], expandCommands("x1000 HSET doc:# t old u new", ""))()
	const old, added = "FT.SEARCH i old LIMIT 0 0 TIMEOUT 0", "FT.SEARCH i new LIMIT 0 0 TIMEOUT 0"
	c.Expect(old, "[:1000]")
	for i := 0; nodes[1].Coordinator.Shards.Memory.Total() < 20<<20; i++ { // A backfill may exceed maxmemory by 16 MiB.
		c.Match(fmt.Sprintf("SETRANGE ballast:%d 4000000 x", i), "^:")
	}
	configureAll(t, nodes[1:], "maxmemory", "1")
	eventually(t, "the node lacks memory", func() bool { return !nodes[1].Coordinator.Shards.Memory.Fits(0) })
	for _, field := range []string{"u TEXT", "n NUMERIC"} { // A client's command would be refused now.
		args := bytes.Fields([]byte("i SCHEMA ADD " + field))
		if err := nodes[0].Server.RunProgram(t.Context(), "ft.alter", args...); err != nil {
			t.Fatal(err)
		}
	}
	c.Expect("DEL doc:1", ":1")
	c.Expect(old, "[:999]")
	c.Expect(added, "[:0]")
	c.Match("FT.INFO i", `NUMERIC.*num_docs :999 .*indexing :1 `)

	configureAll(t, nodes[1:], "maxmemory", "0")
	eventually(t, "the backfill ends", func() bool { return hasInfo(c, "indexing :0") })
	c.Expect(added, "[:999]")
}

func TestAliasesGrantNoAccess(t *testing.T) {
	t.Parallel()
	c := servertest.Dial(t, servertest.Start(t))
	for _, line := range []string{
		"FT.CREATE own PREFIX 1 own: SCHEMA n NUMERIC", "FT.CREATE all SCHEMA n NUMERIC", "FT.ALIASADD a all",
		"ACL SETUSER u on nopass +@search ~own:*", "AUTH u any", "FT.ALIASADD b own",
	} {
		c.Expect(line, "+OK")
	}
	for _, line := range []string{
		"FT.SEARCH a *", "FT.ALIASADD c all", "FT.ALIASUPDATE b all", "FT.ALIASUPDATE a own", "FT.ALIASDEL a",
		"FT.ALTER a SCHEMA ADD t TAG", "FT.DROPINDEX a", "FT.CREATE a PREFIX 1 own: SCHEMA n NUMERIC",
	} {
		c.Match(line, "^-NOPERM")
	}
}

func TestCursorOutlivesTheMoveOfItsAlias(t *testing.T) {
	t.Parallel()
	c := servertest.Dial(t, servertest.Start(t))
	for _, line := range []string{
		"FT.CREATE i SCHEMA n NUMERIC", "FT.CREATE j SCHEMA n TAG", "FT.ALIASADD a i", "HMSET x n 1", "HMSET y n 2",
	} {
		c.Expect(line, "+OK")
	}
	first := c.Do("FT.AGGREGATE a * SORTBY 1 @n WITHCURSOR COUNT 1 TIMEOUT 0")
	c.Expect("FT.ALIASUPDATE a j", "+OK")
	c.Expect("FT.DROPINDEX i", "+OK")
	c.Match("FT.CURSOR READ a "+first[strings.LastIndex(first, ":")+1:len(first)-1], `"n" "2"`)
}
