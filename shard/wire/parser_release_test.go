package wire

import (
	"testing"

	"github.com/troupedb/troupe/shard/engine"
)

// The memory of a large order is not kept, nor what the words of any name.
func TestParserRelease(t *testing.T) {
	var r SagaRequestParser
	r.locks = make([]engine.Lock, maxReusedItems+1)
	r.Release()
	if r.locks != nil {
		t.Error("a large order is kept")
	}
	r.args = append(make([][]byte, 0, 4), []byte("large"))
	r.steps = []engine.SagaStep{{Args: r.args}}
	r.request.Work = []engine.Work{{Steps: r.steps}}
	r.Release()
	if r.steps == nil || r.steps[:1][0].Args != nil || r.args[:1][0] != nil || r.request.Work[:1][0].Steps != nil {
		t.Error("a short order is not kept empty")
	}
}
