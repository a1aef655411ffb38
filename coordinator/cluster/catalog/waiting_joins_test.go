package catalog

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

// screenAlone screens a join while no other node is waiting.
func screenAlone(s *State, join *Entry) (prerequisite *Entry, waits bool) {
	prerequisite, wait := new(WaitingJoins).Screen(s, join, View{})
	return prerequisite, wait != nil
}

// silentLeader is a leader that receives no heartbeats.
type silentLeader struct {
	t       *testing.T
	s       *State
	waiting WaitingJoins
	view    View
}

func newSilentLeader(t *testing.T, s *State) *silentLeader {
	return &silentLeader{t: t, s: s, view: View{
		LastHeartbeat: func(*Member) (HeartbeatInfo, bool) { return HeartbeatInfo{}, false },
	}}
}

// expect screens a join. want is "pass", "rollback", or the reason of the wait and the awaited members.
func (l *silentLeader) expect(join *Entry, want string) {
	l.t.Helper()
	got := "pass"
	switch prerequisite, wait := l.waiting.Screen(l.s, join, l.view); {
	case prerequisite.GetRollback() != nil:
		got = "rollback"
	case wait != nil:
		var letters strings.Builder
		for _, name := range wait.For {
			letters.WriteString(l.s.ByName(name).ID[:1])
		}
		got = fmt.Sprint(wait.Reason, " ", letters.String())
	}
	if got != want {
		l.t.Errorf("at %d ms: got %q, want %q", l.view.Now, got, want)
	}
}

// In these tests, only a has shards.

func TestHoldEndsWhenAPrimaryHasNotLostPower(t *testing.T) {
	s, apply := withRecoveryPoint(t, "abc")
	l, a, b := newSilentLeader(t, s), restartEntry("a", RestartInfo{}), restartEntry("b", RestartInfo{})
	l.expect(a, "awaiting_peers bc")
	l.expect(b, "awaiting_peers c")
	if waits := l.waiting.Waits(s, nil, 0); len(waits) != 2 || waits[0].Shards != s.Shards() {
		t.Errorf("waits: %+v", waits)
	}
	apply(NewDown(s.ByID(id("c")), 0, nil, 1))
	l.expect(b, "pass")
	l.view.Now += maxRequestAge + 1
	l.expect(b, "awaiting_peers a")
}

func TestHoldEndsAtOnceIfAllNodesAreWaiting(t *testing.T) {
	s, _ := withRecoveryPoint(t, "abc")
	l := newSilentLeader(t, s)
	l.expect(restartEntry("b", RestartInfo{}), "awaiting_peers ac")
	l.expect(restartEntry("c", RestartInfo{}), "awaiting_peers a")
	l.expect(joinOfA(s, topology.StoreIntact), "pass")
}

func TestHoldLastsUntilRollback(t *testing.T) {
	s, apply := withRecoveryPoint(t, "a")
	l, a, c := newSilentLeader(t, s), restartEntry("a", lostTail), restartEntry("c", RestartInfo{})
	l.expect(a, "awaiting_rollback a")
	l.expect(c, "awaiting_rollback a")
	apply(NewDown(s.ByID(id("a")), 0, nil, 1))
	l.view.IncarnationAlive = func(m *Member) bool { return m.ID == id("b") }
	l.expect(c, "awaiting_rollback b")
	l.view.IncarnationAlive = nil
	l.expect(c, "rollback")
	apply(s.newRollback())
	l.expect(c, "pass")
}

func TestIntactReplicaAvoidsRollback(t *testing.T) {
	for want, replica := range map[string]*Entry{
		"lost_tail b": joinOfB(topology.StoreIntact), "rollback": joinOfB(topology.StoreDamaged),
	} {
		s, apply := withRecoveryPoint(t, "c")
		l, a := newSilentLeader(t, s), joinOfA(s, topology.StoreLostTail)
		l.expect(a, "awaiting_rollback c")
		l.expect(replica, "awaiting_rollback c")
		apply(NewDown(s.ByID(id("c")), 0, nil, 1))
		l.expect(a, want)
	}
}

func TestHoldIsLimited(t *testing.T) {
	s, _ := withRecoveryPoint(t, "")
	l, c := newSilentLeader(t, s), restartEntry("c", RestartInfo{})
	for ; l.view.Now < maxHold; l.view.Now += 1000 {
		l.expect(c, "awaiting_peers ab")
	}
	l.expect(c, "pass")
}
