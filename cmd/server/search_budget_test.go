package server_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/shard/search"
)

// Each query visits billions of values. It ends early only if it notices its timeout, or if another client of the same
// event loop is served meanwhile and drops the index.
func TestExpensiveSearchesLeaveTheEventLoop(t *testing.T) {
	const documents, depth, slowPath = 4000, 60, "$..*..*..*..x"
	fill := fmt.Sprintf("x%d JSON.SET doc:# $ %s%s", documents, strings.Repeat("[", depth), strings.Repeat("]", depth))
	for size := 1; size <= 2; size++ {
		nodes, _ := startStaticCluster(t, size, 4, false, func(c *server.Config) { c.Loops = 1 })
		startCommands(t, nodes[0], expandCommands(fill, ""))()
		for _, query := range []string{"FT.SEARCH i * RETURN", "FT.AGGREGATE i * LOAD"} {
			query = fmt.Sprint(query, " 1 ", slowPath, " LIMIT 0 ", documents, " TIMEOUT ")
			c, bystander := servertest.Dial(t, nodes[0]), servertest.Dial(t, nodes[0])
			createAndWait(t, bystander)
			c.Send(query + "0")
			eventually(t, "the query runs", func() bool { return !hasInfo(bystander, "number_of_uses :0") })
			bystander.Expect("JSON.SET doc:0 $ 1", "+OK")
			bystander.Expect("FT.DROPINDEX i", "+OK")
			if got := c.Read(); !strings.Contains(got, "No such index") {
				t.Fatalf("%s0 on %d nodes: got %.200s", query, size, got)
			}

			createAndWait(t, bystander)
			expectTimeoutInEachForm(c, strings.Fields(query+"1"))
			bystander.Expect("FT.DROPINDEX i", "+OK")
		}
	}
}

func hasInfo(c *servertest.Client, entry string) bool {
	return strings.Contains(c.Do("FT.INFO i"), entry)
}

func createAndWait(t *testing.T, c *servertest.Client) {
	c.Expect("FT.CREATE i ON JSON SCHEMA $.n NUMERIC", "+OK")
	eventually(t, "the backfill ends", func() bool { return hasInfo(c, "indexing :0") })
}

func expectTimeoutInEachForm(c *servertest.Client, query []string) {
	for name, form := range callForms {
		commands, replies := form("doc:0", [][]string{query}), ""
		for _, args := range commands {
			c.SendArgs(args...)
		}
		for range commands {
			replies += c.Read()
		}
		if !strings.Contains(replies, string(search.ErrTimeout)) {
			c.T.Errorf("%s, %s: got %.200s", query[0], name, replies)
		}
	}
}
