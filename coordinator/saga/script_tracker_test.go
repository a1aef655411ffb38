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
	var st ScriptTracker
	st.expectKill(t, 0, 0)
	st.Tick(1000, 50)
	a, b, c := st.begin(1, 1000, nil), st.begin(2, 1010, nil), st.begin(3, 1060, nil)
	if slow := st.Tick(1049, 50); len(slow) != 0 || st.Busy() {
		t.Fatalf("slow before the threshold: %v", slow)
	}
	if slow := st.Tick(1060, 50); len(slow) != 2 || slow[0] != (SlowScript{1, 60, EvalScript}) ||
		slow[1] != (SlowScript{2, 50, EvalScript}) || !st.Busy() {
		t.Fatalf("slow at the threshold: %v", slow)
	}
	if slow := st.Tick(1061, 50); len(slow) != 0 {
		t.Errorf("slow scripts were reported twice: %v", slow)
	}
	if !st.tryBeginWrite(b) {
		t.Error("a script that was not killed is not allowed to write")
	}
	st.expectKill(t, 3, 1)
	if !a.kill.Load() || b.kill.Load() || c.kill.Load() {
		t.Error("want only the slow script that has not written to be killed")
	}
	if st.tryBeginWrite(a) {
		t.Error("a killed script is allowed to write")
	}
	st.end(a)
	if !st.Busy() {
		t.Error("not busy although a slow script is running")
	}
	st.end(b)
	if st.Busy() {
		t.Error("busy although no script is slow")
	}
	st.expectKill(t, 1, 1)
	if !c.kill.Load() {
		t.Error("the only script was not killed")
	}
	st.end(c)
	st.expectKill(t, 0, 0)
}

// If no script is slow, only the oldest one is killed.
func TestKillWithoutThreshold(t *testing.T) {
	var st ScriptTracker
	young, old := st.begin(1, 2000, nil), st.begin(2, 1000, nil)
	if slow := st.Tick(1<<40, 0); len(slow) != 0 || st.Busy() {
		t.Fatalf("slow without a threshold: %v", slow)
	}
	st.expectKill(t, 2, 1)
	if young.kill.Load() || !old.kill.Load() {
		t.Error("want only the oldest script to be killed")
	}
}

// A script that starts long after its call was submitted, such as the last script in a transaction, is not immediately
// slow. Setting the clock back does not delay the detection of a slow script.
func TestScriptExecutionTime(t *testing.T) {
	var st ScriptTracker
	st.Tick(5000, 100)
	st.begin(1, 1000, nil)
	if slow := st.Tick(5099, 100); len(slow) != 0 {
		t.Errorf("slow after 99 ms: %v", slow)
	}
	st.Tick(3000, 100)
	if slow := st.Tick(3100, 100); len(slow) != 1 {
		t.Error("not slow 100 ms after the clock was set back")
	}
	st.Tick(3101, 0)
	if st.Busy() {
		t.Error("still busy after the threshold was disabled")
	}
}

func TestKillAll(t *testing.T) {
	var st ScriptTracker
	s := st.begin(1, 1, nil)
	st.tryBeginWrite(s)
	st.KillAll()
	if !s.kill.Load() || !st.begin(2, 2, nil).kill.Load() {
		t.Error("a script survived KillAll")
	}
}

// Short scripts do not count as slow after the process was paused or starved of CPU.
func TestStalledProcessIsNotBusy(t *testing.T) {
	var st ScriptTracker
	st.begin(1, 1000, nil)
	st.Tick(61_000, 5000)
	if st.Busy() {
		t.Error("one late tick made the node busy")
	}
}
