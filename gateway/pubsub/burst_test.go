package pubsub

import "testing"

func TestSlowBurstLowersTheBudgetUntilItEnds(t *testing.T) {
	h := &Hub{}
	work := burst{hub: h}
	for _, want := range []int{baseSteps, slowBurstSteps, slowBurstSteps} {
		work.add(maxBurstSteps)
		if h.matchBudget(nil) != want {
			t.Errorf("after %d steps: budget = %d, want %d", work.steps, h.matchBudget(nil), want)
		}
	}
	work.end()
	if h.matchBudget(nil) != baseSteps {
		t.Errorf("after the burst: budget = %d", h.matchBudget(nil))
	}
}
