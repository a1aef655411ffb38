package engine_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/troupedb/troupe/shard"
	packed "github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/reply"
)

// TestStepEach verifies that one step reads many keys, and stops early when the reply gets too large.
func TestStepEach(t *testing.T) {
	h := enginetest.New(t, shard.Commands())
	large := string(bytes.Repeat([]byte("x"), 1<<20))
	var small, largeKeys packed.Packed
	for i := range 10 {
		h.DoArgs("SET", fmt.Sprint("small", i), fmt.Sprint(i))
		h.DoArgs("SET", fmt.Sprint("large", i), large)
		small, largeKeys = small.Add(fmt.Append(nil, "small", i)), largeKeys.Add(fmt.Append(nil, "large", i))
	}
	small = small.Add([]byte("none"))
	read := func(names packed.Packed) (n int, replies []byte) {
		out := &reply.Writer{Proto: reply.RESP2}
		r := &engine.Request{Cmd: h.Table.Internal("~get"), Key: 1, Args: make([][]byte, 2), Out: out, Now: h.Now}
		h.Engine.StepEach(r, names, nil)
		return engine.EachCount(out.Buf), out.Buf[engine.EachHeaderSize:]
	}
	if n, replies := read(small); n != 11 || !bytes.HasPrefix(replies, []byte("$1\r\n0\r\n$1\r\n1\r\n")) ||
		!bytes.HasSuffix(replies, []byte("9\r\n$-1\r\n")) {
		t.Errorf("%d keys: %q", n, replies)
	}
	if n, replies := read(largeKeys); n != 4 || len(replies) != 4*(len("$1048576\r\n")+len(large)+len("\r\n")) {
		t.Errorf("%d large keys, %d bytes", n, len(replies))
	}
}
