package leave

import (
	"errors"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

// leavingView returns the view of member 1, which is leaving and has the only shard. Member 2 is up.
func leavingView() *View {
	now, disk := time.Unix(1000, 0), topology.Capabilities{DiskID: 1}
	return &View{
		Now: now, LeasedUntil: now.Add(time.Hour), IsVoter: true,
		Topology: &topology.Topology{
			Epoch: 1, Self: 1, Assignments: []topology.Assignment{{Primary: 1, Epoch: 1}},
			Members: []topology.Member{
				{Number: 1, Status: topology.Status{State: topology.Leaving}},
				{Number: 2, Status: topology.Status{State: topology.Up}, Capabilities: disk},
			},
		},
		Alive: func(string) bool { return true }, Left: func(string) bool { return false },
	}
}

func TestLeaveStates(t *testing.T) {
	v := leavingView()
	m := NewMachine(false, true, v)
	finish := func(err error) func() { return func() { m.Finish(err, v) } }
	for _, step := range []struct {
		name  string
		event func()
		want  State
	}{
		{"marked", finish(nil), Draining},
		{"the other member leaves too", func() { v.Topology.Members[1].State = topology.Leaving }, Staying},
		{"the drain is cancelled", finish(nil), Marking},
		{"refused", finish(catalog.NoEligibleMember), Refused},
		{"nothing changes", func() {}, Refused},
		{"the other member stays", func() { v.Topology.Members[1].State, v.Topology.Epoch = topology.Up, 2 }, Marking},
		{"the catalog changes during the proposal", func() { v.Topology.Epoch++ }, Marking},
		{"refused in an earlier state of the catalog", finish(catalog.NoEligibleMember), Marking},
		{"marked again", finish(nil), Draining},
		{"the shard has moved", func() { v.Topology.Assignments[0].Primary = 2 }, Draining},
		{"the vote has moved", func() { v.IsVoter = false }, Disconnecting},
		{"the new primary has failed", func() { v.FailoverPending = true }, Disconnecting},
		{"the clients have finished too late", finish(nil), Draining},
		{"the primary was alive after all", func() { v.FailoverPending = false }, Disconnecting},
		{"the clients have finished", finish(nil), Removing},
		{"removed by an earlier attempt", finish(catalog.UnknownMember), Ended},
	} {
		step.event()
		m.Observe(v)
		if m.state != step.want || m.err != nil {
			t.Fatalf("%s: state %d, want %d; error %v", step.name, m.state, step.want, m.err)
		}
	}
}

// A node without a disk must not leave at once with a replica, because its primary may just have failed.
func TestLeaveWaitsForReplacement(t *testing.T) {
	for name, event := range map[string]func(*View){
		"replaced":  func(v *View) { v.Topology.Assignments[0].InSync = topology.NewMemberSet(2, 3) },
		"timed out": func(v *View) { v.Now = v.Now.Add(replacementTimeout) },
	} {
		v := leavingView()
		v.IsVoter = false
		v.Topology.Assignments[0] = topology.Assignment{
			Primary: 2, InSync: topology.NewMemberSet(2, 1), Wanted: topology.NewMemberSet(3),
		}
		m := NewMachine(false, false, v)
		m.Finish(nil, v)
		m.Observe(v)
		before := m.state
		event(v)
		m.Observe(v)
		if before != Draining || m.state != Disconnecting {
			t.Errorf("%s: state %d, and then %d", name, before, m.state)
		}
	}
}

// TestLeaveDeadlines verifies when the state machine gives up. It calls Observe only at the times that the state
// machine requests.
func TestLeaveDeadlines(t *testing.T) {
	const never = time.Minute
	moving := func(v *View) { v.Topology.Assignments[0].MoveTarget = 2 }
	for name, c := range map[string]struct {
		hasDisk bool
		prepare func(*View)
		after   time.Duration
		want    error
	}{
		"no move starts":       {true, func(*View) {}, leaveTimeoutWithDisk, catalog.NoEligibleMember},
		"a move is stuck":      {true, moving, stuckLeaveTimeout, errStuck},
		"stuck without a disk": {false, moving, never, nil},
		"the other member has left": {
			false, func(v *View) { v.Left = func(string) bool { return true } },
			successorGrace, catalog.NoEligibleMember,
		},
		"the other member is down": {
			false, func(v *View) { v.Topology.Members[1].State = topology.Down },
			leaveTimeout + successorGrace, catalog.NoEligibleMember,
		},
		"the lease expires": {
			false, func(v *View) { v.LeasedUntil = v.Now.Add(time.Millisecond) },
			leaveTimeout + time.Millisecond, catalog.ErrNoLeader,
		},
	} {
		v := leavingView()
		c.prepare(v)
		m := NewMachine(c.hasDisk, false, v)
		m.Finish(nil, v)
		for next := m.Observe(v); m.state != Ended && v.Now.Sub(m.began) < never; next = m.Observe(v) {
			v.Now = next
		}
		if after := v.Now.Sub(m.began); after != c.after || !errors.Is(m.err, c.want) {
			t.Errorf("%s: error %v after %v, want %v after %v", name, m.err, after, c.want, c.after)
		}
	}
}

func TestRestartedMoveDoesNotCountAsProgress(t *testing.T) {
	var p progress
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
