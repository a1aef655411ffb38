package search

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/search/schema"
)

// addCostlyIndexes adds indexes that precede "hash". Each needs 8 MB for a document whose field t is costlyValue.
func (f *fixture) addCostlyIndexes(n int) {
	var fields strings.Builder
	for i := range 100 {
		fmt.Fprint(&fields, " t AS f", i, " TAG SORTABLE")
	}
	current := f.Engine.KS.Definitions()
	next := current
	for i := range n {
		def, err := schema.Parse(bytes.Fields(fmt.Append(nil, "costly", i, " SCHEMA", fields.String())))
		if err != nil {
			f.t.Fatal(err)
		}
		next = next.With(keyspace.IndexDefinition, def.Name, def.Encode())
	}
	f.DoArgs("~patchdefinitions", string(current.Diff(next)))
}

var costlyValue = strings.Repeat("v", 40_000)

func TestCostlyWriteIsLeftToTheBackfill(t *testing.T) {
	f := newFixture(t)
	f.addCostlyIndexes(30)
	f.Do("hset doc:1 n 1")
	running := f.begin("hash")
	f.DoArgs("hset", "doc:1", "n", "2", "t", costlyValue)
	if size := f.Engine.KS.Arena.Footprint(); size > 64<<20 {
		t.Errorf("the write has added %d bytes", size)
	}
	if got, err := running.finish(f.node.Versions.Load()); !errors.Is(err, ErrOutdated) {
		t.Errorf("a running search found %q with error %v", got, err)
	}
	f.expect(f.begin("hash"), "doc:1 2")

	b := f.newBranch()
	b.run("hset", "doc:1", "n", "3")
	b.run("~exposechanges")
	q := f.newQuery("hash", true)
	if err := q.Begin(); err != nil {
		t.Fatal(err)
	}
	f.expect(q, "doc:1 3")
	b.end(engine.TaskAbort)
	f.expect(f.begin("hash"), "doc:1 2")
}

func TestIndexesStopGrowingOnFullNode(t *testing.T) {
	const limit = 16 << 20
	f := newFixture(t)
	f.memory.SetLimit(limit)
	f.Config.MaxMemory = limit
	f.Engine.SetConfig(f.Config)
	f.addCostlyIndexes(1)
	b := f.newBranch()
	for i := range 20 {
		b.run("hset", fmt.Sprint("doc:", i), "t", costlyValue)
	}
	b.end(engine.TaskCommit)
	if size := f.Engine.KS.Arena.Footprint(); size > 2*limit {
		t.Errorf("the shard has %d bytes after the commit", size)
	}
	if err := f.newQuery("costly0", false).Begin(); !strings.Contains(fmt.Sprint(err), "needs more memory") {
		t.Errorf("a search got %v", err)
	}
	if size := f.Engine.KS.Arena.Footprint(); size > 5*limit {
		t.Errorf("the shard has %d bytes after the search", size)
	}
	f.expect(f.begin("hash"))
}

func TestPolygonsLeaveTheEventLoopEarly(t *testing.T) {
	f := newFixture(t)
	ks := f.Engine.KS
	var k keyspace.Key
	ks.Key(&k, 0, []byte("doc:1"))
	isInline := func(bytes int) bool { return ks.IndexSource.KeyWork(&k, bytes) <= engine.InlineElements }
	if !isInline(5000) {
		t.Error("a small document without shapes leaves the event loop")
	}
	def, _ := schema.Parse(bytes.Fields([]byte("shapes SCHEMA s GEOSHAPE")))
	next := ks.Definitions().With(keyspace.IndexDefinition, def.Name, def.Encode())
	f.DoArgs("~patchdefinitions", string(ks.Definitions().Diff(next)))
	if !isInline(500) || isInline(5000) {
		t.Errorf("inline with 500 bytes: %v; with 5,000: %v", isInline(500), isInline(5000))
	}
}
