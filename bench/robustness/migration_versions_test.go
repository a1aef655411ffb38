package robustness

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
)

// TestListpackLayouts moves strings of the sizes at which the two layouts of a listpack differ, in both directions.
// Only a stream cannot avoid the layout, so the servers with the older one must refuse it.
func TestListpackLayouts(t *testing.T) {
	slowtest.Nightly(t)
	withEachServer(t, func(t *testing.T, start startFunc) {
		m := migration{T: t, node: startNode(t).Addr, source: start(t, immediateSync...).Addr}
		r := releaseAt(t, m.source)
		for _, addr := range []string{m.node, m.source} {
			mustDoAt(t, addr, "CONFIG", "SET", "hash-max-listpack-value", "9000000", "zset-max-listpack-value",
				"9000000", "list-max-listpack-size", "-5")
		}
		for _, size := range []int{16_378, 2_097_146} {
			long, key := strings.Repeat("a", size), func(kind string) string { return fmt.Sprint(kind, size) }
			m.write(dial(t, m.source), [][]string{
				{"RPUSH", key("small list"), "1", long, "last"},
				{"RPUSH", key("large list"), "1", long, "2", long + long + long + long + long, long, "last"},
				{"HSET", key("hash"), "f", long, long, "1"},
				{"HSET", key("expiring"), "f", long, "g", "1"},
				{"ZADD", key("zset"), "1.5", long, "2", "last"},
			})
			if r.has(feature{redis: 704, valkey: 900}) {
				mustDoAt(t, m.source, "HEXPIRE", key("expiring"), "90000", "FIELDS", "1", "f")
			}
		}
		m.viaDump()
		replicate(t, m.source, m.node)
		m.expect("full sync", m.source, serialized, readAll(t, m.node, serialized))
		mustDoAt(t, m.source, "REPLICAOF", "NO", "ONE")

		mustDoAt(t, m.source, "XADD", "stream", "1", "f", strings.Repeat("a", 16_378), "g", "v")
		want, source, node := readAll(t, m.source, serialized), dial(t, m.source), dial(t, m.node)
		m.restore(source, node, "stream in database 0")
		m.expect("DUMP of a stream", m.node, serialized, want)
		accepted := m.restore(node, source, "stream in database 0") == "OK"
		if accepted != r.has(feature{redis: 808, valkey: absent}) {
			t.Errorf("the stream's payload was accepted: %v", accepted)
		}
		m.expect("RESTORE of a stream", m.source, serialized, want)
		if r.has(feature{redis: 808, valkey: 901}) {
			replicate(t, m.source, m.node)
			m.expect("full sync of a stream", m.source, serialized, want)
		}
	})
}

// TestDownstreamTooOld uses each feature with new data while a server is following. A server that has the feature must
// receive the data. For any other, both logs must show an error, and it must follow again once the key is gone.
func TestDownstreamTooOld(t *testing.T) {
	slowtest.BeforeMerge(t)
	for name, c := range map[string]struct {
		feature
		writes string
	}{
		"field expiry": {feature{redis: 704, valkey: 900}, "HSET k f v|HEXPIRE k 90000 FIELDS 1 f"},
		"copied hash":  {feature{redis: 704, valkey: 900}, "HSETEX a EX 90000 FIELDS 1 f v|RENAME a k"},
		"producer":     {feature{redis: 806, valkey: absent}, "XADD k 9000000000000 f v|XADD k IDMP p i * f v"},
		"release": {feature{redis: 808, valkey: absent},
			"XADD k 1 f v|XGROUP CREATE k g 0|XNACK k g FAIL IDS 1 1 FORCE"},
		"array": {feature{redis: 808, valkey: absent}, "ARSET k 5 v"},
	} {
		t.Run(name, func(t *testing.T) {
			withEachServer(t, func(t *testing.T, start startFunc) {
				node, server := startNode(t), start(t, "--propagation-error-behavior", "panic")
				replicate(t, server.Addr, node.Addr)
				runLines(t, node.Addr, c.writes+"|SET after 1")
				if !releaseAt(t, server.Addr).has(c.feature) {
					awaitRefusal(t, node, server)
					awaitReply(t, server.Addr, "0", "EXISTS", "after")
					mustDoAt(t, node.Addr, "DEL", "k")
				}
				awaitReply(t, server.Addr, "1", "EXISTS", "after")
				(&migration{T: t}).expect("replication", server.Addr, replicated, readAll(t, node.Addr, replicated))
			})
		})
	}
}

// awaitRefusal waits until a node and its downstream server have both logged that the server cannot follow.
func awaitRefusal(t *testing.T, node, server *target.Server) {
	nodeSays, serverSays := "upgrade it if it is too old", "Can't handle RDB format version"
	if releaseAt(t, server.Addr).isValkey {
		nodeSays, serverSays = "downstream server cannot follow", `at key "k"`
	}
	eventuallySlow(t, "an error in both logs", func() bool {
		return strings.Contains(node.Log(), nodeSays) && strings.Contains(server.Log(), serverSays)
	})
}

// TestImportFromTroupe checks that an import is not taken for Valkey, although it announces a release of Valkey.
func TestImportFromTroupe(t *testing.T) {
	t.Parallel()
	source, node := startNode(t).Addr, startNode(t).Addr
	runLines(t, source, "ARSET before 5 v")
	replicate(t, node, source)
	runLines(t, source, "ARSET after 5 v")
	awaitReply(t, node, "2", "EXISTS", "before", "after")
}

// TestCheckComparesNewStreamState makes changes that are not replicated, which `troupe import check` must find.
func TestCheckComparesNewStreamState(t *testing.T) {
	t.Parallel()
	source, node := target.StartRedis8(t, immediateSync...).Addr, startNode(t).Addr
	changes := map[string]string{
		"released": "XNACK released g FAIL IDS 1 9000000000000-0",
		"settings": "XCFGSET settings IDMP-MAXSIZE 7|XIDMPRECORD settings p i 9000000000000-1",
		"recorded": "XIDMPRECORD recorded p other 9000000000000-0",
	}
	for key := range changes {
		runLines(t, source, strings.ReplaceAll("XADD $ 9000000000000 f v|XADD $ IDMP p i * f v|XGROUP CREATE $ g 0|"+
			"XREADGROUP GROUP g c STREAMS $ >", "$", key))
	}
	replicate(t, node, source)
	troupeImport(t, node, 0, "are equal", "check")
	for key, lines := range changes {
		for line := range strings.SplitSeq(lines, "|") {
			mustDoAt(t, source, append([]string{"EVAL", unreplicated, "0"}, strings.Fields(line)...)...)
		}
		troupeImport(t, node, 1, key, "check")
	}
}
