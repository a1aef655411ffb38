package peer

import (
	"bytes"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

func TestQueryEncoding(t *testing.T) {
	for _, args := range [][]string{nil, {""}, {"a", "", "\x00b\r\n"}, {string(make([]byte, 300))}} {
		var encoded [][]byte
		for _, a := range args {
			encoded = append(encoded, []byte(a))
		}
		b := appendCommandQuery(nil, &command.Info{Number: 300}, encoded)
		id, got, err := parseCommandQuery(b)
		if err != nil || id != 300 || len(got) != len(encoded) {
			t.Fatalf("%q: %d %q %v", args, id, got, err)
		}
		for i := range got {
			if !bytes.Equal(got[i], encoded[i]) {
				t.Errorf("argument %d of %q: got %q", i, args, got[i])
			}
		}
		if len(args) > 0 && len(args[len(args)-1]) > 0 {
			if _, _, err := parseCommandQuery(b[:len(b)-1]); err == nil {
				t.Errorf("%q: a truncated query was accepted", args)
			}
		}
	}
}

func FuzzParseCommandQuery(f *testing.F) {
	f.Add([]byte{3, 1, 'a', 0})
	f.Add([]byte{0x80})
	f.Add([]byte{0, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1})
	f.Fuzz(func(t *testing.T, b []byte) {
		_, args, err := parseCommandQuery(b)
		size := 0
		for _, a := range args {
			size += len(a)
		}
		if err == nil && size > len(b) {
			t.Errorf("%q yields %d bytes of arguments", b, size)
		}
	})
}

// A query completes exactly once: when all nodes have responded, or as soon as one response is sufficient.
func TestPendingCommandCompletesOnce(t *testing.T) {
	intReply := func(n int64) []byte {
		w := reply.Writer{}
		w.Int(n)
		return w.Buf
	}
	for _, c := range []struct {
		name    string
		enough  func(reply.Value) bool
		answers []int64 // -1 means no response
		sum     int64
		after   int // number of responses after which the query completes
	}{
		{"all", nil, []int64{1, 2, 4}, 7, 3},
		{"one node fails", nil, []int64{1, -1, 4}, 5, 3},
		{"enough", func(v reply.Value) bool { return v.Int == 2 }, []int64{1, 2, 4}, 3, 2},
	} {
		called := 0
		var got Replies
		query := newPendingCommand([]topology.MemberNumber{1, 2, 3}, c.enough, func(replies Replies) {
			called, got = called+1, replies
		})
		for i, n := range c.answers {
			if (called > 0) != (i >= c.after) {
				t.Errorf("%s: called %d times after %d responses", c.name, called, i)
			}
			query.addReply(i, intReply(n), n >= 0)
		}
		query.finish() // simulates the timeout
		if called != 1 || got.Sum() != c.sum {
			t.Errorf("%s: called %d times, sum %d", c.name, called, got.Sum())
		}
	}
}
