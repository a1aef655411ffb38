package conformance

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/redistest"
)

// TestSketchesBeyondRedisBloom covers the guarantees for which there are no replies to record.
func TestSketchesBeyondRedisBloom(t *testing.T) {
	conn := redistest.Dial(t, target.Start(t, target.Options{Args: moduleArgs, Shadows: true}).Addr)
	do := func(line string) string { return strings.TrimSpace(string(conn.Raw(strings.Fields(line)...))) }

	t.Run("ACLs check every key of a merge", func(t *testing.T) {
		do("ACL SETUSER merger on nopass ~dst %R~src +@cms +@tdigest")
		for _, merge := range []string{"CMS.MERGE ", "TDIGEST.MERGE "} {
			for args, allowed := range map[string]bool{
				"dst 1 src": true, "dst 2 src other": false, "src 1 dst": false,
			} {
				if got := do("ACL DRYRUN merger " + merge + args); (got == "+OK") != allowed {
					t.Errorf("%s%s: %s", merge, args, got)
				}
			}
		}
	})
	t.Run("the digest shows a change but not a reload", func(t *testing.T) {
		for create, add := range map[string]string{
			"CMS.INITBYDIM k 9 2": "CMS.INCRBY k a 1",
			"TOPK.RESERVE k 2":    "TOPK.ADD k a bb ccc dddd",
			"TDIGEST.CREATE k":    "TDIGEST.ADD k 3 1 2",
		} {
			var digests []string
			for _, line := range []string{create, add, "DEBUG RELOAD", add} {
				do(line)
				digests = append(digests, do("DEBUG DIGEST-VALUE k"))
			}
			if digests[0] == digests[1] || digests[1] != digests[2] || digests[2] == digests[3] {
				t.Errorf("%s: the digests are %q", add, digests)
			}
			do("DEL k")
		}
	})
}
