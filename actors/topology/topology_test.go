package topology

import (
	"context"
	"errors"
	"sync"
	"testing"
)

// TestEvenSlots verifies that the shards' slot ranges are contiguous and of nearly equal size, and cover every slot
// once.
func TestEvenSlots(t *testing.T) {
	for _, n := range []int{1, 2, 3, 7, 16, 1000, 1024, SlotCount - 1, SlotCount} {
		s := EvenSlots(n)
		if s.Shards() != n {
			t.Errorf("%d shards, want %d", s.Shards(), n)
		}
		next := 0
		for i := range n {
			first, count := s.Range(i)
			if first != next || count < SlotCount/n || count > SlotCount/n+1 {
				t.Fatalf("shard %d of %d has %d slots starting at %d, want start %d", i, n, count, first, next)
			}
			for slot := first; slot < first+count; slot++ {
				if got := s.Shard(uint16(slot)); got != i {
					t.Fatalf("slot %d maps to shard %d of %d, want %d", slot, got, n, i)
				}
			}
			next += count
		}
		if next != SlotCount {
			t.Errorf("%d shards cover only %d slots", n, next)
		}
	}
	// An out-of-range slot maps to a shard instead of panicking.
	if got := EvenSlots(16).Shard(SlotCount + 5); got != EvenSlots(16).Shard(5) {
		t.Errorf("slot 16389 maps to shard %d", got)
	}
}

func TestMembers(t *testing.T) {
	topo := &Topology{
		Slots: EvenSlots(2), Self: 7,
		Members:     []Member{{Number: 2, ID: "b"}, {Number: 7, ID: "a"}, {Number: MaxMembers, ID: "c"}},
		Assignments: []Assignment{{Primary: 7}, {Primary: 2}},
	}
	for _, m := range topo.Members {
		if got := topo.Member(m.Number); got == nil || got.ID != m.ID {
			t.Errorf("Member(%d) = %v", m.Number, got)
		}
		if got := topo.ByID(m.ID); got == nil || got.Number != m.Number {
			t.Errorf("ByID(%q) = %v", m.ID, got)
		}
	}
	if topo.Member(0) != nil || topo.Member(1) != nil || topo.ByID("") != nil || topo.ByID("d") != nil {
		t.Error("lookup of an unknown member succeeded")
	}
	if topo.LocalMember().ID != "a" || !topo.IsLocal(0) || topo.IsLocal(1) {
		t.Errorf("LocalMember() = %v, IsLocal(0) = %v, IsLocal(1) = %v",
			topo.LocalMember(), topo.IsLocal(0), topo.IsLocal(1))
	}
	if (&Topology{Self: 3}).LocalMember() != nil {
		t.Error("LocalMember() is not nil for a non-member")
	}
}

// TestCanFailOver verifies that a member can fail over only while each of its shards has a live replica.
func TestCanFailOver(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(topo *Topology)
		want   bool
	}{
		{"one replica", func(*Topology) {}, true},
		{"replica is not linked yet", func(topo *Topology) { topo.Members[0].InSync = nil }, true},
		{"replica has restarted", func(topo *Topology) { topo.Members[1].IncarnationID = 9 }, false},
		{"replica is down", func(topo *Topology) { topo.Members[1].State = Down }, false},
		{"replica is leaving", func(topo *Topology) { topo.Members[1].State = Leaving }, true},
		{"replica lacks a shard", func(topo *Topology) { topo.Assignments[1].InSync = MemberSet{1} }, false},
		{"replica has inherited a shard", func(topo *Topology) { topo.Assignments[1].Inherited = MemberSet{2} }, true},
	} {
		topo := &Topology{
			Slots: EvenSlots(2), Members: []Member{
				{Number: 1, IncarnationID: 4, Status: Status{State: Down}}, {Number: 2, IncarnationID: 5},
			},
			Assignments: []Assignment{{Primary: 2, InSync: MemberSet{2}}, {Primary: 1, InSync: MemberSet{1, 2}}},
		}
		topo.Members[0].InSync = []Replica{{2, 5}}
		c.change(topo)
		if got := topo.CanFailOver(1); got != c.want {
			t.Errorf("%s: CanFailOver = %v", c.name, got)
		}
		if topo.FaultTolerance() != 0 {
			t.Errorf("%s: FaultTolerance() is not 0, but member 2 has no replica", c.name)
		}
		if topo.Assignments[0] = topo.Assignments[1]; c.name == "one replica" && topo.FaultTolerance() != 1 {
			t.Errorf("FaultTolerance() = %d, want 1", topo.FaultTolerance())
		}
	}
}

func TestSingleNode(t *testing.T) {
	topo := SingleNode(EvenSlots(5))
	if topo.LocalMember() == nil || len(topo.Assignments) != 5 || topo.ClusterID != "" {
		t.Errorf("single-node topology: %+v", topo)
	}
	for i := range topo.Assignments {
		if !topo.IsLocal(i) || topo.Assignments[i].Epoch == 0 {
			t.Errorf("shard %d: %+v", i, topo.Assignments[i])
		}
	}
}

func TestStatesHaveNames(t *testing.T) {
	for state, want := range map[State]string{Up: "up", Leaving: "leaving", Down: "down"} {
		if got := state.String(); got != want {
			t.Errorf("state %d is %q, want %q", state, got, want)
		}
	}
}

// TestStoreAdvances verifies that a Store's epoch never decreases, whatever the order of concurrent updates.
func TestStoreAdvances(t *testing.T) {
	var empty Store
	if empty.Load() != nil || !empty.Advance(&Topology{}) {
		t.Error("an empty store rejected its first topology")
	}
	s := NewStore(&Topology{Epoch: 5})
	for _, c := range []struct {
		epoch    uint64
		accepted bool
	}{{4, false}, {5, false}, {6, true}, {6, false}, {9, true}, {8, false}} {
		if got := s.Advance(&Topology{Epoch: c.epoch}); got != c.accepted {
			t.Errorf("Advance(epoch %d) = %v", c.epoch, got)
		}
	}
	if got := s.Load().Epoch; got != 9 {
		t.Errorf("store holds epoch %d, want 9", got)
	}
	const writers, perWriter = 4, 500
	var wg sync.WaitGroup
	var accepted [writers]int
	for w := range writers {
		wg.Go(func() {
			last := uint64(0)
			for i := range perWriter {
				if s.Advance(&Topology{Epoch: uint64(10 + i*writers + w)}) {
					accepted[w]++
				}
				if now := s.Load().Epoch; now < last || now < uint64(10+i*writers+w) {
					t.Errorf("read epoch %d after reading %d and storing %d", now, last, 10+i*writers+w)
				} else {
					last = now
				}
			}
		})
	}
	wg.Wait()
	if got, want := s.Load().Epoch, uint64(10+(perWriter-1)*writers+writers-1); got != want {
		t.Errorf("store holds epoch %d, want %d", got, want)
	}
	if accepted[writers-1] == 0 {
		t.Error("no update was accepted")
	}
}

func TestUnevenSlots(t *testing.T) {
	s, err := NewSlots([]uint32{100, SlotCount - 1, 0})
	if err != nil {
		t.Fatal(err)
	}
	for shard, want := range [][2]int{{100, SlotCount - 101}, {SlotCount - 1, 1}, {0, 100}} {
		first, count := s.Range(shard)
		if [2]int{first, count} != want || s.Shard(uint16(first)) != shard || s.Shard(uint16(first+count-1)) != shard {
			t.Errorf("shard %d has %d slots from %d, want %v", shard, count, first, want)
		}
	}
	for _, bad := range [][]uint32{nil, {1}, {0, 5, 5}, {0, SlotCount}} {
		if _, err := NewSlots(bad); err == nil {
			t.Errorf("%v was accepted", bad)
		}
	}
}

func TestAwait(t *testing.T) {
	s := NewStore(&Topology{Epoch: 1})
	go func() {
		for epoch := range uint64(100) {
			s.Advance(&Topology{Epoch: epoch + 1})
		}
	}()
	if err := s.Await(t.Context(), func(topo *Topology) bool { return topo.Epoch == 100 }); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.Await(ctx, func(*Topology) bool { return false }); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want %v", err, context.Canceled)
	}
}

func TestEverySlotIsInItsShardsRange(t *testing.T) {
	for _, shards := range []int{1, 3, 16, 1000} {
		s := EvenSlots(shards)
		for slot := range SlotCount {
			if first, count := s.Range(s.Shard(uint16(slot))); slot < first || slot >= first+count {
				t.Fatalf("with %d shards, slot %d is in a shard with %d slots from %d", shards, slot, count, first)
			}
		}
	}
}
