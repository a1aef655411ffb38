package coordinator

import (
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
)

// The time that a script spends waiting for another node does not count toward busy-reply-threshold. The time that it
// executes afterward does, and SCRIPT KILL then kills it.
func TestWaitingScriptIsNotBusy(t *testing.T) {
	r, peers := newPeerFixture(t)
	const threshold = 1000
	running, now := r.node.Env.ScriptTracker, time.Now().UnixMilli()
	tick := func() bool {
		now += tickMillis
		running.Tick(now, threshold)
		return running.Busy()
	}
	call := r.call([]string{
		"EVAL", "local value = redis.call('GET', ARGV[1]) while true do end", "0", r.keyOnShard(remoteShard),
	})
	call.Now = now
	replied := make(chan string, 1)
	r.sagas.Submit(nil, call, func() { replied <- flattenReply(call.Out.Buf) })
	var requests []*engine.SagaRequest
	r.startTicking()
	r.waitFor("a repeated request for the key", func() bool {
		requests = append(requests, peers.sent()...)
		return len(requests) > 1
	})
	for range 10 * threshold / tickMillis {
		if tick() {
			t.Error("a script that only waits makes the node busy")
			break
		}
	}

	req := requests[0]
	r.sagas.HandleResponse(&engine.SagaResponse{
		Kind: engine.ResponseRan, Saga: req.Saga, Attempt: req.Attempt, Round: req.Round, From: 2,
		Out: []byte("$-1\r\n"), Ends: []int{5},
	})
	r.waitFor("a busy node", tick)
	running.KillSlow(saga.EvalScript)
	r.waitFor("the reply", func() bool { return len(replied) > 0 })
	if got := <-replied; !strings.Contains(got, "killed") {
		t.Errorf("the script replied %q", got)
	}
}
