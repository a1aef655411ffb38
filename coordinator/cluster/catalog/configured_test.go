package catalog

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

// configuredStep applies one step to s. "a=1" starts or restarts node a with the value 1, "a=" does so without a value,
// "-a" removes the node, and "unset" unsets the setting. Node f is a witness.
func configuredStep(s *State, step string) Result {
	apply := func(e *Entry) Result { return s.Apply(s.Applied()+1, e.Encode()) }
	if step == "unset" {
		return apply(NewSettingsRemoval("timeout"))
	}
	if name, leaves := strings.CutPrefix(step, "-"); leaves {
		s.remove(s.ByName(name))
		return apply(NewScriptFlush()) // This starts the epoch.
	}
	name, value, _ := strings.Cut(step, "=")
	m := Member{RaftID: uint64(name[0]), Member: topology.Member{
		ID: strings.Repeat(name, 40), Name: name, Incarnation: s.Applied() + 1,
		Capabilities: topology.Capabilities{Witness: name == "f"},
	}}
	e := NewJoin(m, nil, 0)
	if s.clusterID == "" {
		e = NewBootstrap(m.ID, "test", topology.EvenSlots(1), m, 0)
	} else if previous := s.ByName(name); previous != nil {
		e.GetJoin().Ended = previous.Incarnation
	}
	if value != "" {
		AddConfigured(e, []string{"timeout", value})
	}
	return apply(e)
}

func TestChoiceOfConfiguredValue(t *testing.T) {
	// Each step is followed by the chosen value, with a "?" if no node names it.
	for name, steps := range map[string]string{
		"new nodes adopt":               "a=1:1 b=:1 c=:1 b=:1 c=:1 a=1:1",
		"one node changes nothing":      "a=: b=2: c=: b=2:",
		"rolling change":                "a=1:1 b=1:1 c=1:1 a=2:1 b=2:2 c=2:2",
		"rolling addition":              "a=: b=: c=: a=1: b=1:1",
		"rolling removal":               "a=1:1 b=1:1 c=1:1 a=:1 a=:1 b=: c=:",
		"a removal is taken back":       "a=1:1 b=1:1 c=1:1 a=:1 a=1:1 b=:1",
		"the only flag changes":         "a=1:1 b=:1 c=:1 a=2:2 a=:",
		"removal without disks":         "a=1:1 b=1:1 c=1:1 -b:1 b=:1 -c:1 c=:",
		"the nodes with the flag leave": "a=: b=1: c=1:1 -b:1 -c:1? d=:1? a=:1? e=2:1? unset:",
		"unset keeps a named value":     "a=1:1 unset:1",
		"a witness does not count":      "a=: f=2: a=1:1 a=:",
	} {
		s := New()
		for i, text := range strings.Fields(steps) {
			step, want, _ := strings.Cut(text, ":")
			before := s.ChosenSettings()
			r, got := configuredStep(s, step), ""
			for _, c := range s.ChosenSettings() {
				got += c.Value + map[bool]string{true: "?"}[c.Unnamed]
			}
			where := fmt.Sprintf("%s, step %d (%s)", name, i+1, step)
			if r.Refused != Accepted || got != want {
				t.Fatalf("%s: got %q (%v), want %q", where, got, r.Refused, want)
			}
			if !reflect.DeepEqual(before, s.ChosenSettings()) && s.SettingsEpoch() != r.Epoch {
				t.Errorf("%s: the nodes would not notice the change", where)
			}
			if err := s.Restore(s.Snapshot()); err != nil {
				t.Fatal(where, err)
			}
		}
	}
}

func TestConfiguredValuesAreLimited(t *testing.T) {
	s, half := New(), strings.Repeat("x", maxConfiguredBytes/2)
	for i, c := range []struct {
		step string
		want Refusal
	}{{"a=" + half + half, TooManySettings}, {"a=1" + half, Accepted}, {"a=2" + half, Accepted},
		{"b=3" + half, TooManySettings}, {"b=2" + half, Accepted}} {
		if got := configuredStep(s, c.step).Refused; got != c.want {
			t.Errorf("step %d: got %v, want %v", i+1, got, c.want)
		}
	}
}
