package coordinator

import (
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/txn"
)

// The time that a script spends waiting for another node does not count toward busy-reply-threshold. Its execution time
// afterward does count, and SCRIPT KILL then kills the script.
func TestWaitingScriptIsNotBusy(t *testing.T) {
	f, peers := newPeerFixture(t)
	f.sagas.env.Liveness.Clock = nil // The other node is never silent for too long.
	const threshold = 1000
	tracker, now := f.node.Env.ScriptTracker, time.Now().UnixMilli()
	tick := func() bool {
		now += txn.TickMillis
		tracker.Tick(now, threshold)
		return tracker.Busy()
	}
	call := f.call([]string{
		"EVAL", "local value = redis.call('GET', ARGV[1]) while true do end", "0", f.keyOnShard(remoteShard),
	})
	call.Now = now
	replied := make(chan string, 1)
	f.sagas.Submit(nil, call, func() { replied <- flattenReply(call.Out.Buf) })
	var requests []*engine.SagaRequest
	f.startTicking()
	f.waitFor("a probe for the unanswered request", func() bool {
		requests = append(requests, peers.sent()...)
		return len(requests) > 1
	})
	for range 10 * threshold / txn.TickMillis {
		if tick() {
			t.Error("a waiting script made the node busy")
			break
		}
	}

	req := requests[0]
	f.sagas.HandleResponse(&engine.SagaResponse{
		Kind: engine.ResponseRan, Saga: req.Saga, Attempt: req.Attempt, Round: req.Round, From: 2,
		Out: []byte("$-1\r\n"), Ends: []int{5},
	})
	f.waitFor("a busy node", tick)
	tracker.KillSlow(saga.EvalScript)
	f.waitFor("the reply", func() bool { return len(replied) > 0 })
	if got := <-replied; !strings.Contains(got, "killed") {
		t.Errorf("the script replied %q", got)
	}
}
