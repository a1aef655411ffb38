package robustness

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
)

// TestFiltersIgnoreDownstreamSettings checks that a downstream server gets the same filters, although it has other
// defaults and limits.
func TestFiltersIgnoreDownstreamSettings(t *testing.T) {
	t.Parallel()
	downstream := target.StartRedis8WithModules(t, "--propagation-error-behavior", "panic").Addr
	node := startNode(t).Addr
	runLines(t, downstream, "CONFIG SET bf-error-rate 0.1 bf-expansion-factor 0 cf-bucket-size 4 cf-initial-size 64")
	runLines(t, node, "CONFIG SET proto-max-bulk-len 1mb|BF.ADD first x")
	replicate(t, downstream, node)
	id := infoField(t, downstream, "master_replid")
	runLines(t, node, "BF.ADD a x|BF.MADD a x y|BF.RESERVE b 0.01 2|BF.INSERT b NOCREATE ITEMS items x y z|"+
		"BF.INSERT c CAPACITY 1 ERROR 1e-200 EXPANSION 32768 ITEMS x refused x|"+
		"CF.ADD d x|CF.ADDNX d y|CF.INSERTNX d ITEMS x z|CF.INSERT e CAPACITY 4 ITEMS x x x x x y|CF.DEL e x|"+
		"CF.COMPACT e|CF.RESERVE f 1024 EXPANSION 32768|CF.INSERT f ITEMS x x x x x y|"+
		"CF.INSERT g CAPACITY 4 ITEMS"+strings.Repeat(" x", 12_000)+"|CF.COMPACT g|WAIT 1 0")
	for key := range strings.FieldsSeq("a b c d e f g") {
		mustDoAt(t, node, "RESTORE", "copy", "0", string(mustDoAt(t, downstream, "DUMP", key).Text), "REPLACE")
		if string(mustDoAt(t, node, "DUMP", "copy").Text) != string(mustDoAt(t, node, "DUMP", key).Text) {
			t.Errorf("the filter %s differs", key)
		}
	}
	if infoField(t, downstream, "master_replid") != id {
		t.Error("the downstream server needed a second full sync")
	}
}

// TestLargeFilterIsCopied copies a filter in chunks, to keys on several shards, and through an RDB file. There is no
// recorded case for this, because RedisBloom refuses COPY and has no digest.
func TestLargeFilterIsCopied(t *testing.T) {
	t.Parallel()
	node := startNode(t, withDebug...).Addr
	digest := func(key string) string { return string(mustDoAt(t, node, "DEBUG", "DIGEST-VALUE", key).Elems[0].Text) }
	runLines(t, node, "BF.INSERT a CAPACITY 4000000 ITEMS x y z|COPY a b|COPY b c|RENAME c d|BF.ADD b w|DEBUG RELOAD")
	if a, b, d := digest("a"), digest("b"), digest("d"); a != d || a == b {
		t.Errorf("the digests are %s for the original, %s for its copy and %s for a changed copy", a, d, b)
	}
}
