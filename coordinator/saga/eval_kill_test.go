package saga

import "testing"

func TestKillSlowSparesOthers(t *testing.T) {
	st := &ScriptTracker{}
	if k := st.KillSlow(EvalScript); k != (KillResult{}) {
		t.Errorf("with no scripts: %+v", k)
	}
	st.Tick(1000, 500)
	slow, wrote := st.begin(1, 1000, nil), st.begin(2, 1000, nil)
	st.Tick(1200, 500)
	fast := st.begin(3, 1200, nil)
	st.tryBeginWrite(wrote)
	if k := st.KillSlow(EvalScript); k != (KillResult{Running: 3, Oldest: 1000}) || slow.kill.Load() ||
		fast.kill.Load() {
		t.Errorf("with no slow scripts: %+v", k)
	}
	st.Tick(1600, 500)
	if k := st.KillSlow(EvalScript); k != (KillResult{Running: 3, Slow: 2, Killed: 1, Oldest: 1000}) {
		t.Errorf("with two slow scripts, one of which has written: %+v", k)
	}
	if !slow.kill.Load() || fast.kill.Load() || wrote.kill.Load() {
		t.Error("the wrong scripts were killed")
	}
}
