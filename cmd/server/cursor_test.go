package server_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/troupedb/troupe/cmd/server"
)

const (
	cursorDocuments = 5
	aggregateByOne  = "FT.AGGREGATE i * TIMEOUT 0 LOAD 1 n WITHCURSOR COUNT 1"
)

func startWithDocuments(t *testing.T, padding int) ([]*server.Node, []*redis.Client) {
	t.Helper()
	nodes, clients := startStaticCluster(t, 2, 4, false)
	resultOf(t, clients[0], "FT.CREATE", "i", "PREFIX", 1, "doc:", "SCHEMA", "n", "NUMERIC")
	for i := range cursorDocuments {
		resultOf(t, clients[0], "HSET", fmt.Sprint("doc:", i), "n", i, "padding", strings.Repeat("x", padding))
	}
	return nodes, clients
}

// openCursor runs a command whose reply has the first document, and returns the ID with which that reply ends.
func openCursor(c textClient, command string) (id string) {
	c.t.Helper()
	words := strings.Fields(c.expect(command, "n 0"))
	return words[len(words)-1]
}

func TestCursorShowsOneSnapshotThroughAllNodes(t *testing.T) {
	t.Parallel()
	nodes, clients := startWithDocuments(t, 0)
	local, remote := dialAs(t, nodes[0]), dialAs(t, nodes[1])
	id := openCursor(local, aggregateByOne)
	remote.expect("FT.INFO i", "index_total 1")
	remote.expect("FT.CREATE j SCHEMA t TAG", "OK")
	remote.expect("FT.INFO j", "global_total 1 index_capacity 128 index_total 0")
	local.expect("DEL doc:1 doc:2", "2")
	local.expect("FT.CURSOR READ i "+id, "n 1 "+id)
	remote.expect("FT.CURSOR READ i "+id, "n 2 "+id)
	if got := do(t, clients[1], "FT.CURSOR", "READ", "i", id); !strings.Contains(got, "extra_attributes") {
		t.Errorf("a client of RESP3 got %s", got)
	}
	remote.expect("FT.CURSOR READ i "+id+" COUNT 2", "n 4 0")
	remote.expect("FT.CURSOR READ i "+id, "Cursor not found")

	local.expect("MULTI", "OK")
	local.expect(aggregateByOne, "QUEUED")
	id = openCursor(local, "EXEC")
	local.expect(`EVAL "return redis.call('FT.CURSOR', 'READ', 'i', ARGV[1])" 0 `+id, "not allowed")
	remote.expect("FT.CURSOR DEL i "+id, "OK")
	remote.expect("FT.INFO i", "index_total 0")
}

func TestCursorNeedsPermissionToSearch(t *testing.T) {
	t.Parallel()
	nodes, _ := startWithDocuments(t, 0)
	admin := dialAs(t, nodes[0])
	admin.expect("ACL SETUSER reader on >secret %R~doc:* +@search", "OK")
	id := openCursor(dialAs(t, nodes[0], "reader", "secret"), aggregateByOne)
	dialAs(t, nodes[1], "reader", "secret").expect("FT.CURSOR READ i "+id, "n 1")
	for _, rules := range []string{"resetkeys ~doc:1*", "allkeys -ft.aggregate"} {
		admin.expect("ACL SETUSER reader "+rules, "OK")
		for _, node := range nodes {
			reader := dialAs(t, node, "reader", "secret")
			reader.expect("FT.CURSOR READ i "+id, "NOPERM")
			reader.expect("FT.CURSOR DEL i "+id, "NOPERM")
		}
	}
	admin.expect("FT.CURSOR READ i "+id, "n 2")
}

func TestCursorsCountAsClientMemory(t *testing.T) {
	t.Parallel()
	const padding, loadAll = 1 << 20, aggregateByOne + " LOAD *"
	nodes, _ := startWithDocuments(t, padding)
	configureAll(t, nodes, "maxmemory-clients", "12mb")
	c, srv := dialAs(t, nodes[0]), nodes[0].Server
	openCursor(c, aggregateByOne+" MAXIDLE 1")
	eventually(t, "the cursor expires", func() bool { return srv.Shards.Search.Cursors.Bytes() == 0 })

	id := openCursor(c, loadAll)
	if got := srv.ClientBytes(); got < (cursorDocuments-1)*padding {
		t.Errorf("the clients use only %d bytes", got)
	}
	c.expect(loadAll, "OOM this node's cursors")
	configureAll(t, nodes, "proto-max-reply-len", "1mb")
	c.expect("FT.CURSOR READ i "+id+" COUNT 3", "the cursor was closed")
	c.expect("FT.CURSOR READ i "+id, "Cursor not found")
}
