package wire

import (
	"testing"

	"github.com/troupedb/troupe/shard/engine"
)

// TestParserRelease verifies that Release drops large buffers, and clears small ones so that they do not retain frames.
func TestParserRelease(t *testing.T) {
	var r SagaRequestParser
	r.locks = make([]engine.Lock, maxReusedItems+1)
	r.Release()
	if r.locks != nil {
		t.Error("the buffers of a large request were kept")
	}
	r.args = append(make([][]byte, 0, 4), []byte("large"))
	r.steps = []engine.SagaStep{{Args: r.args}}
	r.request.Work = []engine.Work{{Steps: r.steps}}
	r.Release()
	if r.steps == nil || r.steps[:1][0].Args != nil || r.args[:1][0] != nil || r.request.Work[:1][0].Steps != nil {
		t.Error("the buffers of a small request were not kept and cleared")
	}
}
