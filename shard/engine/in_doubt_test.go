package engine_test

import (
	"testing"

	"github.com/troupedb/troupe/shard/engine"
)

// TestInDoubt verifies that nothing waits for the keys of a saga in doubt, and that other keys are unaffected.
func TestInDoubt(t *testing.T) {
	for _, commits := range []bool{true, false} {
		p := newTestShard(t)
		p.do(p.run(7, 1, "SET a 1"), "7 ran +OK")
		p.do(p.run(8, 1, "SET b 1"), "8 ran +OK")
		p.do(p.run(9, 1, "GET a"), "9 waits")
		p.do(p.run(10, 1, "GET b"), "10 waits")
		waits := p.send(0, "GET a")
		p.do(&engine.Task{Kind: engine.TaskInDoubt, Saga: 7, Attempt: 1, Now: p.Now}, "9 doubtful")
		if *waits != "refused" {
			t.Errorf("the waiting command returned %q", *waits)
		}
		p.expectReply(0, "GET a", "refused")
		p.expectReply(0, "GET c", "$-1")
		p.do(p.run(11, 1, "GET a"), "11 doubtful")
		p.commit(8, "10 ran $1 1")
		p.commit(10)
		want := "$-1"
		if commits {
			want = "$1 1"
			p.commit(7)
		} else {
			p.abort(7)
		}
		p.abort(9)
		p.abort(11)
		p.expectReply(0, "GET a", want)
		p.expectIdle()
	}
}
