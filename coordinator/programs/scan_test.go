package programs

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/engine"
)

// TestScanCoordinated verifies that a SCAN that queries several shards at once returns each key exactly once, and that
// every page holds fewer than twice COUNT keys.
func TestScanCoordinated(t *testing.T) {
	const keys = 100
	n := newLocalNode(t, 8)
	for i := range keys {
		n.do(fmt.Sprint("SET key", i, " 1"))
	}
	for count := 1; count <= 2*keys; count *= 2 {
		visited := map[string]bool{}
		for cursor, page := "0", 1; page == 1 || cursor != "0"; page++ {
			reply := n.runCoordinated(engine.SagaID(page),
				[][]byte{[]byte("SCAN"), []byte(cursor), []byte("COUNT"), fmt.Append(nil, count)}).reply
			args := strings.Fields(reply) // *2 $n cursor *m ($n key)*
			cursor = args[2]
			if found := (len(args) - 4) / 2; found >= 2*count {
				t.Errorf("COUNT %d: one page has %d keys", count, found)
			}
			for i := 5; i < len(args); i += 2 {
				if visited[args[i]] {
					t.Errorf("COUNT %d: %s was returned twice", count, args[i])
				}
				visited[args[i]] = true
			}
		}
		if len(visited) != keys {
			t.Errorf("COUNT %d: got %d keys in total", count, len(visited))
		}
	}
}
