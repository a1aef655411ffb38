package cluster

import (
	"errors"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

// leavingView returns the view of member 1, which is leaving and has the only shard. Member 2 is up.
func leavingView() *leaveView {
	now, disk := time.Unix(1000, 0), topology.Capabilities{DiskID: 1}
	return &leaveView{
		now: now, leasedUntil: now.Add(time.Hour), isVoter: true,
		topo: &topology.Topology{
			Epoch: 1, Self: 1, Assignments: []topology.Assignment{{Primary: 1, Epoch: 1}},
			Members: []topology.Member{
				{Number: 1, Status: topology.Status{State: topology.Leaving}},
				{Number: 2, Status: topology.Status{State: topology.Up}, Capabilities: disk},
			},
		},
		alive: func(string) bool { return true }, left: func(string) bool { return false },
	}
}

func TestLeaveStates(t *testing.T) {
	v := leavingView()
	m := newLeaveMachine(false, true, v)
	finish := func(err error) func() { return func() { m.finish(err, v) } }
	for _, step := range []struct {
		name  string
		event func()
		want  leaveState
	}{
		{"marked", finish(nil), leaveDraining},
		{"the other member leaves too", func() { v.topo.Members[1].State = topology.Leaving }, leaveStaying},
		{"the drain is cancelled", finish(nil), leaveMarking},
		{"refused", finish(catalog.NoEligibleMember), leaveRefused},
		{"nothing changes", func() {}, leaveRefused},
		{"the other member stays", func() { v.topo.Members[1].State, v.topo.Epoch = topology.Up, 2 }, leaveMarking},
		{"the catalog changes during the proposal", func() { v.topo.Epoch++ }, leaveMarking},
		{"refused in an earlier state of the catalog", finish(catalog.NoEligibleMember), leaveMarking},
		{"marked again", finish(nil), leaveDraining},
		{"the shard has moved", func() { v.topo.Assignments[0].Primary = 2 }, leaveDraining},
		{"the vote has moved", func() { v.isVoter = false }, leaveDisconnecting},
		{"the new primary has failed", func() { v.failoverPending = true }, leaveDisconnecting},
		{"the clients have finished too late", finish(nil), leaveDraining},
		{"the primary was alive after all", func() { v.failoverPending = false }, leaveDisconnecting},
		{"the clients have finished", finish(nil), leaveRemoving},
		{"removed by an earlier attempt", finish(catalog.UnknownMember), leaveEnded},
	} {
		step.event()
		m.observe(v)
		if m.state != step.want || m.err != nil {
			t.Fatalf("%s: state %d, want %d; error %v", step.name, m.state, step.want, m.err)
		}
	}
}

// A node without a disk must not leave at once with a replica, because its primary may just have failed.
func TestLeaveWaitsForReplacement(t *testing.T) {
	for name, event := range map[string]func(*leaveView){
		"replaced":  func(v *leaveView) { v.topo.Assignments[0].InSync = topology.NewMemberSet(2, 3) },
		"timed out": func(v *leaveView) { v.now = v.now.Add(replacementTimeout) },
	} {
		v := leavingView()
		v.isVoter = false
		v.topo.Assignments[0] = topology.Assignment{
			Primary: 2, InSync: topology.NewMemberSet(2, 1), Wanted: topology.NewMemberSet(3),
		}
		m := newLeaveMachine(false, false, v)
		m.finish(nil, v)
		m.observe(v)
		before := m.state
		event(v)
		m.observe(v)
		if before != leaveDraining || m.state != leaveDisconnecting {
			t.Errorf("%s: state %d, and then %d", name, before, m.state)
		}
	}
}

// TestLeaveDeadlines verifies when the state machine gives up. It calls observe only at the times that the state
// machine requests.
func TestLeaveDeadlines(t *testing.T) {
	const never = time.Minute
	moving := func(v *leaveView) { v.topo.Assignments[0].MoveTarget = 2 }
	for name, c := range map[string]struct {
		hasDisk bool
		prepare func(*leaveView)
		after   time.Duration
		want    error
	}{
		"no move starts":       {true, func(*leaveView) {}, leaveTimeoutWithDisk, catalog.NoEligibleMember},
		"a move is stuck":      {true, moving, stuckLeaveTimeout, errLeaveStuck},
		"stuck without a disk": {false, moving, never, nil},
		"the other member has left": {
			false, func(v *leaveView) { v.left = func(string) bool { return true } },
			successorGrace, catalog.NoEligibleMember,
		},
		"the other member is down": {
			false, func(v *leaveView) { v.topo.Members[1].State = topology.Down },
			leaveTimeout + successorGrace, catalog.NoEligibleMember,
		},
		"the lease expires": {
			false, func(v *leaveView) { v.leasedUntil = v.now.Add(time.Millisecond) },
			leaveTimeout + time.Millisecond, errNoLeader,
		},
	} {
		v := leavingView()
		c.prepare(v)
		m := newLeaveMachine(c.hasDisk, false, v)
		m.finish(nil, v)
		for next := m.observe(v); m.state != leaveEnded && v.now.Sub(m.began) < never; next = m.observe(v) {
			v.now = next
		}
		if after := v.now.Sub(m.began); after != c.after || !errors.Is(m.err, c.want) {
			t.Errorf("%s: error %v after %v, want %v after %v", name, m.err, after, c.want, c.after)
		}
	}
}

func TestRestartedMoveDoesNotCountAsProgress(t *testing.T) {
	var p leaveProgress
	for i, step := range []struct {
		layout   uint64
		sent     int64
		advances bool
	}{{1, 100, true}, {1, 200, true}, {1, 200, false}, {1, 50, false}, {1, 200, false}, {1, 300, true}, {2, 0, true}} {
		now := time.Unix(int64(i), 0)
		p.observe(step.layout, []Move{{Bytes: step.sent}}, now)
		if p.at.Equal(now) != step.advances {
			t.Errorf("step %d: advanced = %t", i, !step.advances)
		}
	}
}
