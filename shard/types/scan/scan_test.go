package scan_test

import (
	"testing"

	"github.com/troupedb/troupe/shard/types/scan"
)

// TestCursor verifies that Cursor accepts the same cursors as redis-server 8.8.0.
func TestCursor(t *testing.T) {
	for _, c := range []struct {
		text string
		want uint64
		ok   bool
	}{
		{"0", 0, true}, {"12", 12, true}, {"007", 7, true}, {"+3", 3, true}, {"", 0, false}, {"\x00x", 0, false},
		{"5\x00x", 5, true}, {"-1", 0, false}, {"18446744073709551615", 1<<64 - 1, true},
		{"18446744073709551616", 0, false}, {" 1", 1, true}, {"1 ", 0, false}, {"x", 0, false}, {"-", 0, false},
		{"+", 0, false}, {"0x1", 0, false}, {"1_0", 0, false}, {"1.0", 0, false},
	} {
		if got, ok := scan.ParseCursor([]byte(c.text)); got != c.want || ok != c.ok {
			t.Errorf("Cursor(%q) = %d, %v; want %d, %v", c.text, got, ok, c.want, c.ok)
		}
	}
}
