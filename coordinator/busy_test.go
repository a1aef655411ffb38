package coordinator

import (
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
)

// The time that a script waits for another node does not count towards busy-reply-threshold, but the time that it
// executes afterwards does, and SCRIPT KILL then ends it.
func TestWaitingScriptIsNotBusy(t *testing.T) {
	r, peers := newPeerRig(t)
	const threshold = 1000
	running, now := r.node.Env.ScriptTracker, time.Now().UnixMilli()
	tick := func() bool {
		now += tickMillis
		running.Tick(now, threshold)
		return running.Busy()
	}
	call := r.call([]string{"EVAL", "local value = redis.call('GET', ARGV[1]) while true do end", "0", r.nameAt(there)})
	call.Now = now
	replied := make(chan string, 1)
	r.sagas.Submit(nil, call, func() { replied <- flat(call.Out.Buf) })
	var orders []*engine.SagaRequest
	r.ticking()
	r.until("a repeated request for the key", func() bool {
		orders = append(orders, peers.sent()...)
		return len(orders) > 1
	})
	for range 10 * threshold / tickMillis {
		if tick() {
			t.Error("a script that only waits makes the node busy")
			break
		}
	}

	o := orders[0]
	r.sagas.HandleResponse(&engine.SagaResponse{
		Kind: engine.ResponseRan, Saga: o.Saga, Attempt: o.Attempt, Round: o.Round, From: 2,
		Out: []byte("$-1\r\n"), Ends: []int{5},
	})
	r.until("a busy node", tick)
	running.KillSlow(saga.EvalScript)
	r.until("the reply", func() bool { return len(replied) > 0 })
	if got := <-replied; !strings.Contains(got, "killed") {
		t.Errorf("the script is answered %q", got)
	}
}
