package placement

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

// MaxTransfers is how many transfers a member may send at once, and how many it may receive. More would slow its
// clients down without finishing sooner.
const MaxTransfers = 2

// transfer is a stream of data from one member to others. A move is a transfer of its own. All syncs over one link are
// the same transfer, because they run in turn.
type transfer struct {
	from  topology.MemberNumber
	to    topology.MemberSet
	shard int // of a move; -1 for syncs
}

// transfers returns what it takes to bring a shard to its members.
func (s *Shard) transfers(index int) (list []transfer) {
	missing := s.Replicas.Filter(func(n topology.MemberNumber) bool { return !s.Holders.Contains(n) })
	if s.Source != 0 {
		return []transfer{{s.Source, missing.With(s.Primary), index}}
	}
	for _, n := range missing.Members() {
		list = append(list, transfer{s.Primary, topology.NewMemberSet(n), -1})
	}
	return list
}

// schedule tracks the transfers that are running.
type schedule struct {
	running        map[transfer]bool
	sent, received map[topology.MemberNumber]int
	changing       map[int]bool                   // by shard
	waiting        map[topology.MemberNumber]bool // the members for which balancing must wait
}

func (c Cluster) newSchedule() *schedule {
	sched := &schedule{
		running: map[transfer]bool{}, sent: map[topology.MemberNumber]int{}, received: map[topology.MemberNumber]int{},
		changing: map[int]bool{}, waiting: map[topology.MemberNumber]bool{},
	}
	avoided := map[topology.MemberNumber][]topology.MemberNumber{}
	for _, m := range c.Members {
		avoided[m.Number] = m.Avoid
	}
	for i := range c.Shards {
		s := &c.Shards[i]
		for _, t := range s.transfers(i) {
			// Nothing waits for a sync that has no data to send, or that cannot run. Balancing may be what it takes to
			// make room for the latter.
			if s.Source == 0 && (s.Load == 0 || slices.Contains(avoided[t.from], t.to[0])) {
				continue
			}
			sched.start(t)
			sched.changing[i] = true
			if isRepair := s.Source == 0 && s.Holders.Len() <= s.Replicas.Len(); isRepair {
				sched.waiting[t.from], sched.waiting[t.to[0]] = true, true
			}
		}
	}
	return sched
}

// admits reports whether the members of t would stay within MaxTransfers.
func (s *schedule) admits(t transfer) bool {
	isFull := func(n topology.MemberNumber) bool { return s.received[n] >= MaxTransfers }
	return s.running[t] || s.sent[t.from] < MaxTransfers && !slices.ContainsFunc(t.to.Members(), isFull)
}

func (s *schedule) start(t transfer) {
	if s.running[t] {
		return
	}
	s.running[t] = true
	s.sent[t.from]++
	for _, n := range t.to.Members() {
		s.received[n]++
	}
}

// Startable returns the steps of a plan that may begin now, among those for which ready returns true.
//
// A repair of replicas always begins. Any other step must stay within MaxTransfers. A step that balances also waits
// while one of its shards is changing, or one of its members takes part in a repair or in an earlier step that cannot
// begin. The steps that do begin therefore lower the cost by exactly what was planned.
func (c Cluster) Startable(plan []Step, ready func(Step) bool) (steps []Step) {
	sched := c.newSchedule()
	for _, step := range plan {
		members, transfers := c.involved(step)
		waits := slices.ContainsFunc(members, func(n topology.MemberNumber) bool { return sched.waiting[n] }) ||
			slices.ContainsFunc(step, func(m Move) bool { return sched.changing[m.Shard] })
		exceeds := slices.ContainsFunc(transfers, func(t transfer) bool { return !sched.admits(t) })
		if !ready(step) || step.Reason() != Repair && (exceeds || waits && step.Reason() != Evacuate) {
			for _, n := range members {
				sched.waiting[n] = true
			}
			continue
		}
		steps = append(steps, step)
		for _, t := range transfers {
			sched.start(t)
		}
		for _, m := range step {
			sched.changing[m.Shard] = true
		}
	}
	return steps
}

// involved returns the members whose shards a step changes, and the transfers that it starts.
func (c Cluster) involved(step Step) (members []topology.MemberNumber, transfers []transfer) {
	for _, m := range step {
		s := c.Shards[m.Shard]
		members = append(members, s.members().Members()...)
		s.Primary, s.Replicas = m.To, m.Replicas
		if !m.KeepsPrimary() {
			s.Source = m.From
		}
		members = append(append(members, m.From), s.members().Members()...)
		transfers = append(transfers, s.transfers(m.Shard)...)
	}
	return members, transfers
}
