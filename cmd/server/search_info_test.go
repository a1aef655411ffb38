package server_test

import (
	"fmt"
	"testing"
)

// Consecutive failures are often in the same millisecond, and in different shards.
func TestIndexReportsItsLastFailure(t *testing.T) {
	t.Parallel()
	nodes, _ := startStaticCluster(t, 1, 4, false)
	c := dialAs(t, nodes[0])
	c.expect("FT.CREATE i SCHEMA n NUMERIC", "OK")
	c.expect("FT.SEARCH i * TIMEOUT 0", "0") // It waits until all shards have the index.
	for i := range 30 {
		c.expect(fmt.Sprintf("HSET doc:%d n text", i), "1")
		c.expect("FT.INFO i", fmt.Sprintf("last indexing error key doc:%d ", i))
	}
}

// The expected lines are those of RediSearch 8.0.2. They are no recorded case, because a node without shards lacks
// them.
func TestInfoCountsIndexesAndFields(t *testing.T) {
	t.Parallel()
	const vector = " 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2"
	nodes, _ := startStaticCluster(t, 1, 4, false)
	c := dialAs(t, nodes[0])
	c.expect("FT.CREATE i SCHEMA t TEXT SORTABLE u TEXT NOINDEX v VECTOR FLAT"+vector, "OK")
	c.expect("FT.CREATE j SCHEMA g TAG CASESENSITIVE SORTABLE v VECTOR HNSW"+vector, "OK")
	c.expect("FT.SEARCH j * TIMEOUT 0", "0") // It waits until all shards have the index.
	c.expect("INFO search", "search_number_of_indexes:2")
	c.expect("INFO modules", "search_fields_tag:Tag=1,Sortable=1,CaseSensitive=1,IndexErrors=0")
	c.expect("INFO modules", "search_fields_text:Text=2,Sortable=1,NoIndex=1,IndexErrors=0")
	c.expect("INFO modules", "search_fields_vector:Vector=2,Flat=1,HNSW=1,IndexErrors=0")
}
