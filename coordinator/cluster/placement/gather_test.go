package placement

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"pgregory.net/rapid"
)

// gather makes the cluster dense, and then repairs and gathers, one step at a time, until nothing is planned.
func (m *model) gather() *model {
	m.Dense = true
	for range maxRounds {
		steps := m.Repair()
		if len(steps) == 0 {
			steps = m.Gather()
		}
		if len(steps) == 0 {
			return m
		}
		m.run(steps[:1])
	}
	m.t.Fatalf("the shards keep moving: %s", m.describe())
	return m
}

// expectOneLayout fails the test unless all shards have the same primary and the same replicas, without flaws.
func (m *model) expectOneLayout() {
	m.t.Helper()
	p := newPlanner(m.Cluster, 1)
	for _, s := range p.shards {
		if !s.at.equals(p.shards[0].at) || p.flaws(s.at) > 0 || !s.at.primary().stays() {
			m.t.Fatalf("the layouts are %s", m.describe())
		}
	}
}

func TestShardsGatherAndStayTogether(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		zones := []string{"a", "b", "c"}[:rapid.IntRange(0, 3).Draw(t, "zones")]
		members := inZones(rapid.IntRange(2, 7).Draw(t, "members"), zones...)
		m := newModel(t, rapid.IntRange(1, 20).Draw(t, "shards"), rapid.IntRange(1, 3).Draw(t, "factor"), members...)
		m.Spread = rapid.IntRange(0, 4).Draw(t, "spread")
		m.balance().gather().expectOneLayout()

		leaving := rapid.SampledFrom(m.Shards[0].members().Members()).Draw(t, "leaving")
		m.Members[leaving-1].State = topology.Leaving
		for steps := m.Repair(); len(steps) > 0; steps = m.Repair() {
			m.run(steps[:1])
		}
		m.expectOneLayout()
		if m.Members[leaving-1].State = topology.Up; len(zones)+len(m.Repair()) == 0 && m.Gather() != nil {
			t.Fatalf("the return of member %d moves shards: %v", leaving, m.Gather())
		}
	})
}

func TestGatherNeedsRoom(t *testing.T) {
	m := newModel(t, 16, 2, limited(40, 100, 100)...).balance().store(60 * mb).gather()
	m.expectOneLayout()
	if strings.Contains(m.describe(), "1") {
		t.Errorf("the small member has shards: %s", m.describe())
	}
	m = newModel(t, 16, 2, limited(100, 100, 100)...).balance().store(90 * mb)
	for i := range m.Members {
		m.Members[i].Evicts = true
	}
	if before := m.describe(); m.gather().describe() != before || m.Room().Fits {
		t.Errorf("data that does not fit has the layouts %s and the room %+v", m.describe(), m.Room())
	}
}

func TestFullHubKeepsItsShards(t *testing.T) {
	m := newModel(t, 16, 2, limited(100, 100)...).gather().store(100 * mb)
	m.Members = limited(100, 100, 500)
	if before := m.describe(); m.gather().describe() != before || !m.Room().Fits {
		t.Errorf("the layouts are %s, and the room is %+v", m.describe(), m.Room())
	}
}

func TestHubHasDisk(t *testing.T) {
	m := newModel(t, 4, 2, inZones(3)...)
	m.Members[1].Persistent, m.Members[2].Persistent = true, true
	if got := m.gather().describe(); strings.Contains(got, "1") {
		t.Errorf("the member without a disk has shards: %s", got)
	}
}

func TestDenseShardsSplitOnlyForSize(t *testing.T) {
	m := newModel(t, 2, 2, inZones(5)...).store(100 * mb).gather()
	m.Shards[0].Hot, m.Shards[0].OpsMedian, m.Shards[1].Oversized = true, 7, true
	splits := m.Splits(true)
	if len(splits) != 1 || splits[0].Reason != Oversized || m.SplitTarget(0, 7, 0) != 1 {
		t.Fatalf("planned %+v, and an operator's split goes to member %d", splits, m.SplitTarget(0, 7, 0))
	}
	m.split(splits[0])
	m.expectOneLayout()
}
