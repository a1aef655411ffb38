package peer

import (
	"testing"

	"github.com/troupedb/troupe/shard/data"
)

// A value that makes up a small part of a frame must not keep the whole frame in memory.
func TestOnlyArgsThatFillTheFrameAreOffered(t *testing.T) {
	l := largeFrame{extent: data.NewExtent(10 * data.MinExtentSize)}
	defer l.release()
	buf := l.extent.Bytes()
	small, large := buf[:data.MinExtentSize], buf[data.MinExtentSize:]
	l.offer([][]byte{small, large})
	if data.Offered(small) || !data.Offered(large) {
		t.Errorf("offered: small argument %v, large argument %v", data.Offered(small), data.Offered(large))
	}
}
