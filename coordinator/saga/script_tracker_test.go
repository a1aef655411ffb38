package saga

import "testing"

// expectKill calls Kill and checks how many scripts it finds and kills.
func (st *ScriptTracker) expectKill(t *testing.T, running, killed int) {
	t.Helper()
	if n, k := st.Kill(EvalScript); n != running || k != killed {
		t.Errorf("got %d running and %d killed, want %d and %d", n, k, running, killed)
	}
}

func TestKillChoosesSlowScripts(t *testing.T) {
	var r ScriptTracker
	r.expectKill(t, 0, 0)
	r.Tick(1000, 50)
	a, b, c := r.begin(1, 1000, nil), r.begin(2, 1010, nil), r.begin(3, 1060, nil)
	if slow := r.Tick(1049, 50); len(slow) != 0 || r.Busy() {
		t.Fatalf("slow before the threshold: %v", slow)
	}
	if slow := r.Tick(1060, 50); len(slow) != 2 || slow[0] != (SlowScript{1, 60, EvalScript}) ||
		slow[1] != (SlowScript{2, 50, EvalScript}) || !r.Busy() {
		t.Fatalf("slow at the threshold: %v", slow)
	}
	if slow := r.Tick(1061, 50); len(slow) != 0 {
		t.Errorf("reported again: %v", slow)
	}
	if !r.mayWrite(b) {
		t.Error("a script that was not killed is not allowed to write")
	}
	r.expectKill(t, 3, 1)
	if !a.kill.Load() || b.kill.Load() || c.kill.Load() {
		t.Error("want only the slow script that has not written to be killed")
	}
	if r.mayWrite(a) {
		t.Error("a killed script is allowed to write")
	}
	if r.end(a); !r.Busy() {
		t.Error("not busy although a slow script is running")
	}
	if r.end(b); r.Busy() {
		t.Error("busy although no script is slow")
	}
	r.expectKill(t, 1, 1)
	if !c.kill.Load() {
		t.Error("the only script was not killed")
	}
	r.end(c)
	r.expectKill(t, 0, 0)
}

// If no script is slow, only the oldest one is killed.
func TestKillWithoutThreshold(t *testing.T) {
	var r ScriptTracker
	young, old := r.begin(1, 2000, nil), r.begin(2, 1000, nil)
	if slow := r.Tick(1<<40, 0); len(slow) != 0 || r.Busy() {
		t.Fatalf("slow without a threshold: %v", slow)
	}
	r.expectKill(t, 2, 1)
	if young.kill.Load() || !old.kill.Load() {
		t.Error("want only the oldest script to be killed")
	}
}

// A script that starts long after its call, such as the last one in a transaction, is not immediately slow. Setting the
// clock back does not delay its detection either.
func TestScriptExecutionTime(t *testing.T) {
	var r ScriptTracker
	r.Tick(5000, 100)
	r.begin(1, 1000, nil)
	if slow := r.Tick(5099, 100); len(slow) != 0 {
		t.Errorf("slow after 99 ms: %v", slow)
	}
	r.Tick(3000, 100)
	if slow := r.Tick(3100, 100); len(slow) != 1 {
		t.Error("not slow 100 ms after the clock was set back")
	}
	if r.Tick(3101, 0); r.Busy() {
		t.Error("still busy after the threshold was disabled")
	}
}

func TestKillAll(t *testing.T) {
	var r ScriptTracker
	s := r.begin(1, 1, nil)
	r.mayWrite(s)
	r.KillAll()
	if !s.kill.Load() || !r.begin(2, 2, nil).kill.Load() {
		t.Error("a script survives shutdown")
	}
}

// Short scripts do not count as slow after the process was paused or starved of CPU.
func TestStalledProcessIsNotBusy(t *testing.T) {
	var r ScriptTracker
	r.begin(1, 1000, nil)
	if r.Tick(61_000, 5000); r.Busy() {
		t.Error("one late tick makes the node busy")
	}
}
