package catalog

import (
	"slices"
	"testing"
)

func TestKeyPatternChange(t *testing.T) {
	s, apply := bootstrapped(t, 2, "a", "b")
	changing, _ := s.slots.KeyPatterns().Begin("bull:*:")
	rival, _ := s.slots.KeyPatterns().Begin("other:")
	layout := s.layoutVersion()
	apply(NewKeyPatterns(changing, 0))
	for name, c := range map[string]struct {
		entry *Entry
		want  Refusal
	}{
		"a duplicate":                 {NewKeyPatterns(changing, 0), Accepted},
		"a concurrent change":         {NewKeyPatterns(rival, 0), StaleEpoch},
		"the commit of another":       {NewKeyPatterns(rival.Commit(), layout), Malformed},
		"a commit after a new layout": {NewKeyPatterns(changing.Commit(), layout-1), StaleEpoch},
	} {
		if r := s.Apply(s.applied+1, c.entry.Encode()); r.Refused != c.want || r.Changed {
			t.Errorf("%s: got %+v, want %v", name, r, c.want)
		}
	}
	apply(NewKeyPatterns(changing.Commit(), layout))
	if r := s.Apply(s.applied+1, NewKeyPatterns(changing.Abort(), 0).Encode()); r.Refused != StaleEpoch {
		t.Errorf("an abort after the commit: %+v", r)
	}
	restored := New()
	if err := restored.Restore(s.Snapshot()); err != nil || !restored.slots.KeyPatterns().Has("bull:*:") {
		t.Errorf("the snapshot lacks the pattern: %v", err)
	}
}

func TestAbandonedKeyPatternChangeIsAborted(t *testing.T) {
	for _, memberFails := range []bool{false, true} {
		s, apply := bootstrapped(t, 2, "a", "b")
		changing, _ := s.slots.KeyPatterns().Begin("bull:*:")
		apply(NewKeyPatterns(changing, 0))
		c := NewController(0)
		aborts := func(now int64) bool {
			return slices.ContainsFunc(c.Decide(s, View{Now: now}), func(a Action) bool {
				p, ok := a.(Propose)
				return ok && string(p.Entry.GetKeyPatterns().GetNext()) == changing.Abort().Encode()
			})
		}
		if aborts(0) {
			t.Fatal("a new change is aborted")
		}
		if memberFails {
			apply(NewDown(s.ByID(id("b")), 0, nil, 1))
		}
		if aborts(1) != memberFails || !aborts(PatternChangeTimeout) {
			t.Errorf("member fails: %v: the change is not aborted when it should be", memberFails)
		}
	}
}
