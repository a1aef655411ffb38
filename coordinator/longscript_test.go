package coordinator

import (
	"runtime"
	"testing"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
)

// A script that calls a few slow commands does not block an event loop.
func TestScriptWithSlowCommandsEscalates(t *testing.T) {
	spec := command.Spec{Name: "long", Group: command.GroupGeneric, Arity: 1, Route: command.RouteSaga}
	runs := 0
	f := newFixture(t, 2, saga.Command{Spec: &spec, Run: func(t *saga.Tx) {
		runs++
		t.Env().ScriptTracker.Tick(t.Call.Now, 0)
		t.Out.OK()
	}})
	short := f.call([]string{"EVAL", "redis.call('incr', 'n') return redis.call('long')", "0"})
	for !f.runner.Inline(short) { // A shard may still be finishing its start message.
		runtime.Gosched()
	}
	long := f.call([]string{
		"EVAL", "redis.call('incr', 'n') for i = 1, 4 do redis.call('long') end return redis.call('get', 'n')", "0",
	})
	if runs = 0; f.runner.Inline(long) || runs != 2 {
		t.Fatalf("the script held the loop for %d ticks, want 2", runs)
	}
	if got := f.submit(long); got != "$1 2" {
		t.Errorf("coordinated run: got %s, want $1 2 because the inline run was rolled back", got)
	}
	f.settle()
}
