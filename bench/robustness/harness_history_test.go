package robustness

import (
	"fmt"
	"slices"
	"sort"
	"testing"

	"github.com/anishathalye/porcupine"
)

// pending is the output of an operation with an unknown outcome, which may take effect at any later time, or never.
// Such an operation's return time is later than all others.
const pending = "?"

// never is a timestamp later than all others.
const never = int64(1<<63 - 1)

// withPending extends a model to accept operations with a pending output.
func withPending(m porcupine.Model, effect func(s state, input any) state) porcupine.Model {
	step := m.Step
	m.Step = func(s, input, output any) (bool, any) {
		if output == pending {
			return true, effect(s.(state), input)
		}
		return step(s, input, output)
	}
	return m
}

// historyUntil returns h as it was at time cutoff. Operations that had not returned by then are pending.
func historyUntil(h []porcupine.Operation, cutoff int64) (cut []porcupine.Operation) {
	for _, o := range h {
		if o.Call > cutoff {
			continue
		}
		if o.Return > cutoff {
			o.Output, o.Return = pending, never
		}
		cut = append(cut, o)
	}
	return cut
}

// explainFailure finds the first reply that makes a history non-linearizable, and prints the operations that were in
// flight at that time or shortly before.
func explainFailure(t *testing.T, m porcupine.Model, h []porcupine.Operation) {
	t.Helper()
	const before = 40
	h = slices.Clone(h)
	slices.SortFunc(h, func(a, b porcupine.Operation) int { return int(min(max(a.Return-b.Return, -1), 1)) })
	first := sort.Search(len(h), func(i int) bool {
		return porcupine.CheckOperationsTimeout(m, historyUntil(h, h[i].Return), checkerTimeout/10) != porcupine.Ok
	})
	if first == len(h) {
		t.Error("every prefix of the history is linearizable")
		return
	}
	shown := ""
	for _, o := range historyUntil(h, h[first].Return)[max(0, first-before):] {
		shown += fmt.Sprintf("%9d … %9d  %v → %v\n", o.Call/1000, o.Return/1000, o.Input, o.Output)
	}
	t.Errorf("reply %d is not linearizable (times in µs):\n%v → %v\npreceding operations:\n%s",
		first, h[first].Input, h[first].Output, shown)
}
