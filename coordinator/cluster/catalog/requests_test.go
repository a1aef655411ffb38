package catalog

import "testing"

// TestRepeatedRequest repeats a request after a later request has changed the state to which it applies.
func TestRepeatedRequest(t *testing.T) {
	script := []byte("return 1")
	swap := func(from, to string) *Entry { return NewSettingsSwap([]string{"x", from}, []string{"x", to}) }
	for name, test := range map[string]struct{ request, other *Entry }{
		"settings":     {NewSettings("x", "1"), NewSettings("x", "2")},
		"removal":      {NewSettingsRemoval("x"), NewSettings("x", "2")},
		"swap":         {swap("", "1"), swap("1", "")},
		"refused swap": {swap("1", "2"), swap("", "1")},
		"script flush": {NewScriptFlush(), NewScriptLoad(script)},
		"script load":  {NewScriptLoad(script), NewScriptFlush()},
		"functions":    {NewFunctionSwap(0, libraries("a", "A")), NewFunctionSwap(1, nil)},
		"balance":      {NewBalance(true), NewBalance(false)},
		"drain":        {NewLeaving(id("b"), 1), NewStay(id("b"), 2)},
	} {
		t.Run(name, func(t *testing.T) {
			s, apply := bootstrapped(t, 1, "a", "b")
			s.Identify(test.request, 1)
			first, other := apply(test.request), apply(test.other)
			if err := s.Restore(s.Snapshot()); err != nil || !other.Changed {
				t.Fatal(err, other)
			}
			second := apply(test.request)
			if s.Epoch() != other.Epoch || second.Epoch != first.Epoch || second.Refused != first.Refused {
				t.Errorf("the results are %+v and %+v, and the epoch is %d", first, second, s.Epoch())
			}
		})
	}
}

func TestForgottenRequestIsNotAppliedAgain(t *testing.T) {
	s, apply := bootstrapped(t, 1, "a")
	old := NewSettings("x", "old")
	s.Identify(old, maxOutcomes)
	apply(old)
	for i := range uint64(maxOutcomes) {
		e := NewSettings("x", "new")
		s.Identify(e, i)
		if apply(old).Refused != Accepted || apply(e).Refused != Accepted {
			t.Fatalf("a request was refused after %d others", i)
		}
	}
	if err := s.Restore(s.Snapshot()); err != nil {
		t.Fatal(err)
	}
	if r := apply(old); r.Refused != Forgotten {
		t.Errorf("got %+v", r)
	}
}

// TestRepeatedNoOpReachesLog verifies that the second attempt is recorded, because the first may still arrive.
func TestRepeatedNoOpReachesLog(t *testing.T) {
	s, apply := bootstrapped(t, 1, "a")
	e := NewSettings("x", "1")
	apply(e)
	s.Identify(e, 1)
	for _, e.Identity.Repeated = range []bool{false, true} {
		if _, noop := s.Preview(e); noop == e.Identity.Repeated {
			t.Errorf("repeated: %t, no-op: %t", e.Identity.Repeated, noop)
		}
	}
}
