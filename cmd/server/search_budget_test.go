package server_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/shard/search"
	"github.com/troupedb/troupe/shard/search/shape"
)

// Each query visits billions of values. It ends early only if it notices its timeout, or if another client of the same
// event loop is served meanwhile and drops the index.
func TestExpensiveSearchesLeaveTheEventLoop(t *testing.T) {
	nested := strings.Repeat("[", 60) + strings.Repeat("]", 60)
	fill := `x4000 JSON.SET doc:# $ {"v":[#],"a":` + nested + "}"
	const load, vector = " 1 $..*..*..*..x LIMIT 0 4000", " PARAMS 2 p abcd"
	for size := 1; size <= 2; size++ {
		nodes, _ := startStaticCluster(t, size, 4, false, func(c *server.Config) { c.Loops = 1 })
		startCommands(t, nodes[0], expandCommands(fill, ""))()
		for _, query := range []string{
			"FT.SEARCH i * RETURN" + load, "FT.AGGREGATE i * LOAD" + load,
			"FT.PROFILE i SEARCH QUERY * RETURN" + load,
			"FT.SEARCH i *=>[KNN_4000_@v_$p] RETURN" + load + vector + " DIALECT 2",
			"FT.HYBRID i SEARCH * VSIM @v $p KNN 2 K 4000 COMBINE RRF 2 WINDOW 4000 LOAD" + load + vector,
			"FT.SEARCH i @s:[WITHIN_$p] DIALECT 2 PARAMS 2 p " + zigzag(),
		} {
			c, bystander := servertest.Dial(t, nodes[0]), servertest.Dial(t, nodes[0])
			createAndWait(t, bystander)
			c.SendArgs(withTimeout(query, "0")...)
			eventually(t, "the query runs", func() bool { return !hasInfo(bystander, "number_of_uses :0") })
			bystander.Expect("JSON.SET doc:0 $ 1", "+OK")
			bystander.Expect("FT.DROPINDEX i", "+OK")
			if got := c.Read(); !strings.Contains(strings.ToLower(got), "no such index") {
				t.Fatalf("%.80s on %d nodes: got %.200s", query, size, got)
			}

			createAndWait(t, bystander)
			expectTimeoutInEachForm(c, withTimeout(query, "1"))
			bystander.Expect("FT.DROPINDEX i", "+OK")
		}
	}
}

// zigzag returns a polygon in which all edges are close to each other, so that validating it takes quadratic time.
func zigzag() string {
	text := []byte("POLYGON((")
	for i := range shape.MaxVertices - 2 {
		text = fmt.Appendf(text, "%d.%05d_%[1]d,", i%2*5, i)
	}
	return string(text) + "9_-1,0_-1))"
}

// withTimeout returns the arguments of a query, in which an underscore stands for a space.
func withTimeout(query, milliseconds string) (args []string) {
	for word := range strings.FieldsSeq(query) {
		args = append(args, strings.ReplaceAll(word, "_", " "))
	}
	return append(args, "TIMEOUT", milliseconds)
}

func hasInfo(c *servertest.Client, entry string) bool {
	return strings.Contains(c.Do("FT.INFO i"), entry)
}

func createAndWait(t *testing.T, c *servertest.Client) {
	c.Expect("FT.CREATE i ON JSON SCHEMA $.v AS v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2 "+
		"$.s AS s GEOSHAPE", "+OK")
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

// The command compares 200 million pairs of words, unless it ends early as in the previous test.
func TestExpensiveSpellCheckLeavesTheEventLoop(t *testing.T) {
	query := "FT.SPELLCHECK i " + strings.Repeat("zzzzzz_", 4000) + " DISTANCE 4 TERMS INCLUDE d"
	for size := 1; size <= 2; size++ {
		nodes, _ := startStaticCluster(t, size, 4, false, func(c *server.Config) { c.Loops = 1 })
		startCommands(t, nodes[0], expandCommands("FT.DICTADD d x50000 word#", ""))()
		c, bystander := servertest.Dial(t, nodes[0]), servertest.Dial(t, nodes[0])
		createAndWait(t, bystander)
		c.SendArgs(withTimeout(query, "0")...)
		eventually(t, "the query runs", func() bool { return !hasInfo(bystander, "number_of_uses :0") })
		bystander.Expect("FT.DROPINDEX i", "+OK")
		if got := c.Read(); !strings.Contains(got, "no such index") {
			t.Fatalf("on %d nodes: got %.200s", size, got)
		}
		createAndWait(t, bystander)
		expectTimeoutInEachForm(c, withTimeout(query, "1"))
	}
}
