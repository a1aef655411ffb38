package upstream

import (
	"testing"

	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/redisync/upstream/phases"
)

// TestUploaderLeaves checks that a disconnect cancels an import from files only until that begins to delete keys.
func TestUploaderLeaves(t *testing.T) {
	for during, want := range map[phases.Step]phases.Phase{
		phases.Receive: phases.Failed, phases.Preserve: phases.Failed, phases.BeginLoading: phases.Failed,
		phases.Load: phases.Done, phases.Close: phases.Done, phases.End: phases.Done,
	} {
		j, view := newJob(&Importer{ctx: t.Context()}, &admission.Upstream{}), phases.View{}
		for step := j.machine.Start(view); step != phases.Exit; step = j.machine.Finished(view, phases.Result{}) {
			if step == during {
				j.uploaderLeft(view)
			}
		}
		r, cancelled := j.machine.Report(), j.ctx.Err() != nil
		if r.Phase != want || r.Unchanged != cancelled || cancelled != (want == phases.Failed) {
			t.Errorf("after a disconnect during %v: %+v, cancelled = %v", during, r, cancelled)
		}
	}
}
