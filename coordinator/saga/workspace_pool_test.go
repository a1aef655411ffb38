package saga

import (
	"testing"

	"github.com/troupedb/troupe/coordinator/shardtable"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/slot"
)

func workspaceEnv() *Env {
	env := &Env{Shards: shardtable.New(shardtable.Options{}), workspaces: make(chan *workspace, maxIdleWorkspaces)}
	env.Shards.SetConfig(engine.DefaultConfig())
	env.NewWorkspace = func() *engine.Engine { return engine.New(engine.Options{Slots: slot.Count}) }
	return env
}

// A node keeps a limited number of idle workspaces, and discards any workspace in which a command has panicked.
func TestIdleWorkspaces(t *testing.T) {
	env := workspaceEnv()
	var open []*workspace
	for range maxIdleWorkspaces + 3 {
		open = append(open, env.openWorkspace(enginetest.StartTime))
	}
	open[0].executing = true
	for _, ws := range open {
		env.closeWorkspace(ws)
	}
	if kept := len(env.workspaces); kept != maxIdleWorkspaces {
		t.Errorf("kept %d idle workspaces, want maxIdleWorkspaces", kept)
	}
	for len(env.workspaces) > 0 {
		if ws := <-env.workspaces; ws == open[0] {
			t.Error("kept a workspace whose command had panicked")
		}
	}
}

// An idle workspace runs at the time of its next call, even if the clock has been set back.
func TestWorkspaceAfterClockSetBack(t *testing.T) {
	env := workspaceEnv()
	ws := env.openWorkspace(enginetest.StartTime + 60_000)
	ws.engine.KS.Advance(enginetest.StartTime + 60_000)
	env.closeWorkspace(ws)
	if got := env.openWorkspace(enginetest.StartTime).engine.KS.CallTime(); got != enginetest.StartTime {
		t.Errorf("the workspace runs at %d, want %d", got, enginetest.StartTime)
	}
}
