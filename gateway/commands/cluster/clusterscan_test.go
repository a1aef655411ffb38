package cluster

import (
	"testing"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
)

func TestScanCursorsRouteToTheirSlots(t *testing.T) {
	for n := range uint64(slot.Count) {
		position := n<<data.ScanBits | n
		cursor := []byte(formatScanCursor(position, keyspace.ScanEnd))
		if parsed, ok := parseScanCursor(cursor); !ok || parsed != position || uint64(slot.Of(cursor)) != n {
			t.Fatalf("slot %d: cursor %q has slot %d and position %#x", n, cursor, slot.Of(cursor), parsed)
		}
	}
}
