package coordinator

import (
	"runtime"
	"testing"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
)

// A program never sees the replies to its final steps, so a failure among them must roll back the whole call.
func TestFailedFinalStepRollsBack(t *testing.T) {
	spec := command.Spec{Name: "pushboth", Group: command.GroupGeneric, Arity: 1, Route: command.RouteSaga}
	f := newFixture(t, 2, saga.Command{Spec: &spec, Run: func(t *saga.Tx) {
		t.DoAtPrepare([]saga.Step{
			{Cmd: t.Find("rpush"), Args: toArgs([]string{"RPUSH", "list", "x"}), Key: 1},
			{Cmd: t.Find("rpush"), Args: toArgs([]string{"RPUSH", "string", "x"}), Key: 1},
		})
		t.Out.OK()
	}})
	f.runSingleKey("SET", "string", "value")
	for _, call := range []*saga.Call{f.call([]string{"PUSHBOTH"}), f.call([]string{"EXEC"}, []string{"PUSHBOTH"})} {
		if got := f.submit(call); got != "-"+string(saga.ErrRolledBack) {
			t.Errorf("%s replied %s", call.Args[0], got)
		}
	}
	f.settle()
	func() {
		defer func() {
			if recover() == nil || !f.runner.RolledBack() {
				t.Error("the inline call is not reported as rolled back")
			}
		}()
		for !f.runner.Inline(f.call([]string{"PUSHBOTH"})) {
			runtime.Gosched()
		}
	}()
	if got := f.runSingleKey("LLEN", "list"); got != ":0" {
		t.Errorf("the length of the list is %s", got)
	}
}
