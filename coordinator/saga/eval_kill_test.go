package saga

import "testing"

func TestKillSlowSparesOthers(t *testing.T) {
	r := &ScriptTracker{}
	if k := r.KillSlow(EvalScript); k != (KillResult{}) {
		t.Errorf("with no scripts: %+v", k)
	}
	r.Tick(1000, 500)
	slow, wrote := r.begin(1, 1000, nil), r.begin(2, 1000, nil)
	r.Tick(1200, 500)
	fast := r.begin(3, 1200, nil)
	r.mayWrite(wrote)
	if k := r.KillSlow(EvalScript); k != (KillResult{Running: 3, Oldest: 1000}) || slow.kill.Load() ||
		fast.kill.Load() {
		t.Errorf("with no slow scripts: %+v", k)
	}
	r.Tick(1600, 500)
	if k := r.KillSlow(EvalScript); k != (KillResult{Running: 3, Slow: 2, Killed: 1, Oldest: 1000}) {
		t.Errorf("with two slow scripts, one of which has written: %+v", k)
	}
	if !slow.kill.Load() || fast.kill.Load() || wrote.kill.Load() {
		t.Error("the wrong scripts were killed")
	}
}
