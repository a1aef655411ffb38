package rdb_test

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/storage/rdb"
)

// TestCloseRaisesVersion compares a file whose header Close has overwritten with one that had that header from the
// start.
func TestCloseRaisesVersion(t *testing.T) {
	for _, size := range []int{0, 1, 255, 70_001} {
		var revised memoryFile
		var streamed bytes.Buffer
		for _, out := range []io.Writer{&revised, &streamed} {
			w := rdb.NewWriter(out)
			_, _ = w.Write([]byte(strings.Repeat("x", size))) // Close returns the error.
			if err := w.Close(rdb.Newest); err != nil {
				t.Fatal(err)
			}
		}
		if revised.String() != streamed.String() || !strings.HasPrefix(revised.String(), "REDIS0014") {
			t.Errorf("with %d bytes of keys, the files differ: %.20q and %.20q", size, revised.String(), &streamed)
		}
	}
}
