package join

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

// Every explanation names the awaited nodes and the limit. None suggests a recovery, which would abandon other nodes.
func TestExplain(t *testing.T) {
	const resume = "`troupe cluster resume a --host h --port 7`"
	for reason, wants := range [catalog.NumWaitReasons][]string{
		catalog.HeldForPeers:          {"up to 60 s", "partially applied"},
		catalog.HeldForRollback:       {"up to 60 s", "rolls back"},
		catalog.LostTailAwaitsReplica: {"up to 60 s", resume, "had not synced"},
		catalog.DamagedAwaitsReplica:  {"without a time limit", resume, "every write that its own disk lacks"},
		catalog.EmptyAwaitsReplica:    {"without a time limit", resume, "all keys in its 5 shards"},
		catalog.AwaitsStaleCopy:       {"without a time limit", resume, "can leave shards empty"},
		catalog.HeldForLoad:           {"finish loading"},
		catalog.Loading:               {"25% of 4 MiB", "Do not stop"},
		catalog.NameInUse:             {"volume is mounted", "`troupe cluster remove a --host h --port 7`"},
	} {
		text := Explain(&catalog.JoinWait{
			Node: "a", Shards: 5, Reason: catalog.WaitReason(reason), For: strings.Fields("b c d e f"), Limit: 60_000,
			Loaded: catalog.LoadProgress{Bytes: 1 << 20, Total: 4 << 20},
		}, "--host h --port 7")
		if catalog.WaitReason(reason) != catalog.Loading {
			wants = append(wants, "b, c, d and 2 other nodes")
		}
		for _, want := range wants {
			if !strings.Contains(text, want) || strings.Contains(text, "cluster recover") {
				t.Errorf("want %q and no recovery in %q", want, text)
			}
		}
	}
}
