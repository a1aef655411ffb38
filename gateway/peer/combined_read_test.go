package peer

import (
	"encoding/binary"
	"testing"
)

// ignoredRefusals is a ReplyHandler for requests that are refused.
type ignoredRefusals struct{ ReplyHandler }

func (ignoredRefusals) Refused(uint64, []byte) {}

// A client that joined a read from before a refusal would send its next command in a later generation. The primary
// could then refuse the read and execute that command, and the retried read would observe it.
func TestReadCannotBeJoinedAfterRefusal(t *testing.T) {
	c := &outboundConn{}
	earlier, read := c.pending.add(ignoredRefusals{}, 0), CombinedRead{conn: c}
	if !read.Joinable() {
		t.Fatal("a new read cannot be joined")
	}
	if err := c.handleFrame(&frame{kind: kindRefused, id: earlier, content: binary.AppendUvarint(nil, 0)}); err != nil {
		t.Fatal(err)
	}
	if read.Joinable() {
		t.Error("a read of the previous generation can be joined")
	}
}
