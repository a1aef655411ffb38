package engine_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/txn"
)

// TestInDoubt verifies that nothing waits for the keys of a saga in doubt, and that other keys are unaffected.
func TestInDoubt(t *testing.T) {
	for _, commits := range []bool{true, false} {
		s := newTestShard(t)
		prepare := s.runTask(7, 1, "SET a 1")
		prepare.Txn = enginetest.RemoteTxn(7)
		s.do(prepare, "7 ran +OK")
		s.do(s.runTask(8, 1, "SET b 1"), "8 ran +OK")
		s.do(s.runTask(9, 1, "GET a"), "9 waits")
		s.do(s.runTask(10, 1, "GET b"), "10 waits")
		blocked := s.send(0, "GET a")
		for range 50 { // The home stays silent for five seconds.
			s.Now += txn.TickMillis
			s.Engine.Tick(s.Now)
		}
		s.got = slices.DeleteFunc(s.got, func(response string) bool { return strings.HasSuffix(response, " waits") })
		s.expect("9 in-doubt")
		if *blocked != "refused" {
			t.Errorf("the waiting command returned %q", *blocked)
		}
		s.expectReply(0, "GET a", "refused")
		s.expectReply(0, "GET c", "$-1")
		s.do(s.runTask(11, 1, "GET a"), "11 in-doubt")
		s.commit(8, "10 ran $1 1")
		s.commit(10)
		want := "$-1"
		if commits {
			want = "$1 1"
		}
		s.Resolve(7, commits)
		s.expect()
		s.abort(9)
		s.abort(11)
		s.expectReply(0, "GET a", want)
		s.expectIdle()
	}
}
