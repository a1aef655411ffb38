package engine_test

import (
	"testing"

	"github.com/troupedb/troupe/shard/engine"
)

// TestInDoubt verifies that nothing waits for the keys of a saga in doubt, and that other keys are unaffected.
func TestInDoubt(t *testing.T) {
	for _, commits := range []bool{true, false} {
		s := newTestShard(t)
		s.do(s.runTask(7, 1, "SET a 1"), "7 ran +OK")
		s.do(s.runTask(8, 1, "SET b 1"), "8 ran +OK")
		s.do(s.runTask(9, 1, "GET a"), "9 waits")
		s.do(s.runTask(10, 1, "GET b"), "10 waits")
		blocked := s.send(0, "GET a")
		s.do(&engine.Task{Kind: engine.TaskInDoubt, Saga: 7, Attempt: 1, Now: s.Now}, "9 in-doubt")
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
			s.commit(7)
		} else {
			s.abort(7)
		}
		s.abort(9)
		s.abort(11)
		s.expectReply(0, "GET a", want)
		s.expectIdle()
	}
}
