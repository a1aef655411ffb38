package catalog

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/clusterversion"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
	"pgregory.net/rapid"
)

// randomEntry generates an entry that may be invalid or out of date.
func randomEntry(t *rapid.T, s *State) *Entry {
	letter := func(name string) string { return id(rapid.SampledFrom([]string{"a", "b", "c", "d"}).Draw(t, name)) }
	shard := rapid.IntRange(0, 4).Draw(t, "shard")
	if s.splitting() >= 0 && rapid.Bool().Draw(t, "the splitting shard") {
		shard = s.splitting()
	}
	assigned := topology.Assignment{}
	if shard < s.Shards() {
		assigned = s.Assignment(shard)
	}
	member := s.ByID(letter("member"))
	if member == nil {
		member = &Member{Member: topology.Member{ID: id("e"), Incarnation: 1}}
	}
	maybeStale := func(n uint64, name string) uint64 { return n - uint64(rapid.IntRange(0, 4).Draw(t, name)/4) }
	keys := []KeyCount{{shard, int64(rapid.IntRange(0, 9).Draw(t, "keys"))}}
	at := int64(rapid.IntRange(0, 1000).Draw(t, "at"))
	if s.Shards() > 0 && rapid.Bool().Draw(t, "replication entry") {
		return randomReplicationEntry(t, s, member)
	}
	switch rapid.IntRange(0, 15).Draw(t, "kind") {
	case 0, 1:
		l := rapid.SampledFrom([]string{"a", "b", "c", "d"}).Draw(t, "joins")
		join := rejoinEntry(l, uint64(rapid.IntRange(1, 12).Draw(t, "incarnation")), uint64(l[0])+
			uint64(rapid.IntRange(0, 1).Draw(t, "raft")), keys, at)
		join.GetJoin().Member.DiskId = uint64(rapid.IntRange(0, 9).Draw(t, "disk") / 8)
		if rapid.Bool().Draw(t, "has stored data") {
			AddStoredShards(join, []topology.StoredShard{
				{Shard: shard, Epoch: maybeStale(assigned.Epoch, "stored"), MoveID: assigned.SourceMoveID},
			})
		}
		return join
	case 2:
		return NewLead(maybeStale(s.Term()+1, "term"))
	case 3:
		return NewDown(member, maybeStale(s.Term(), "term"), keys, at)
	case 4:
		return NewUp(member, maybeStale(s.Term(), "term"), at)
	case 5:
		return NewLeaving(member.ID, at)
	case 6:
		return NewStay(member.ID, at)
	case 7:
		return NewLeft(member.ID)
	case 8:
		if e, err := s.NewRemove(member.ID, keys, at); err == nil {
			return e
		}
		return NewLeft(member.ID)
	case 9:
		middle, _ := s.MiddleSlot(shard)
		splitAt := rapid.SampledFrom([]int{middle, middle, 4096, topology.SlotCount}).Draw(t, "split at")
		return NewSplitBegin(shard, maybeStale(assigned.Epoch, "epoch"), splitAt, letter("to"),
			randomReplicas(t).Members()...)
	case 10, 11:
		return NewMoveBegin(shard, maybeStale(assigned.Epoch, "epoch"), letter("to"), randomReplicas(t).Members()...)
	case 12, 13:
		return NewMoveCommit(shard, maybeStale(assigned.MoveID, "move"))
	case 14:
		return NewMoveAbort(shard, maybeStale(assigned.MoveID, "move"))
	}
	return rapid.SampledFrom([]*Entry{
		NewSettings("a", "1", "b", "2"), NewSettings("a", "2"), NewScriptLoad([]byte("x")), NewScriptLoad([]byte("y")),
		NewScriptFlush(), NewBalance(true), NewBalance(false), NewBootstrap(id("c"), "c", topology.EvenSlots(4),
			testMember("a", 1, 1), 0),
	}).Draw(t, "value")
}

// randomReplicas generates a few member numbers, which need not exist.
func randomReplicas(t *rapid.T) (replicas topology.MemberSet) {
	for _, n := range rapid.SliceOfN(rapid.IntRange(1, 5), 0, 3).Draw(t, "replicas") {
		replicas = replicas.With(topology.MemberNumber(n))
	}
	return replicas
}

// randomReplicationEntry generates an entry about a member's replicas.
func randomReplicationEntry(t *rapid.T, s *State, member *Member) *Entry {
	other := s.ByID(id(rapid.SampledFrom([]string{"a", "b", "c", "d"}).Draw(t, "other")))
	if other == nil {
		other = &s.Members()[0]
	}
	var present []topology.StoredShard
	for i := range s.Shards() {
		if rapid.IntRange(0, 9).Draw(t, "shard present") > 0 {
			present = append(present, topology.StoredShard{Shard: i, Epoch: s.Assignment(i).Epoch})
		}
	}
	primary := *member
	primary.LogVersion -= uint64(rapid.IntRange(0, 4).Draw(t, "stale log version") / 4)
	switch rapid.IntRange(0, 13).Draw(t, "replication entry kind") {
	case 12:
		shard := rapid.IntRange(0, s.Shards()-1).Draw(t, "placed shard")
		return NewPlaceReplicas(Placement{shard, s.Assignment(shard).Epoch, randomReplicas(t)})
	case 13:
		if candidates := s.candidates(member, nil); candidates != nil {
			return sealed(s, NewFailover(&primary, candidates, true, nil, 1))
		}
	case 0, 1, 2:
		return NewReplicaAdd(&primary, other.incarnationRef(), present)
	case 3:
		drop := NewReplicaDrop(&primary, other.incarnationRef(), false)
		drop.GetReplicaDrop().Retained = rapid.Bool().Draw(t, "retained")
		drop.GetReplicaDrop().Idle = rapid.Bool().Draw(t, "idle")
		return drop
	case 4:
		return NewReplicaAdd(&primary, other.incarnationRef(), present[:len(present)/2])
	case 5:
		return NewDown(member, s.Term(), nil, 1)
	case 6, 7:
		return NewGracefulRestart(member, rapid.IntRange(0, 3).Draw(t, "cancel") == 0, 1)
	case 8, 9:
		present = slices.DeleteFunc(present, func(k topology.StoredShard) bool {
			return s.Assignment(k.Shard).Primary != member.Number
		})
		return NewSwitchover(member, other.incarnationRef(), present, 100, rapid.Bool().Draw(t, "temporary"))
	}
	if promoted, _ := firstCandidate(s, member); promoted != nil {
		other = promoted
	}
	e := failoverTo(&primary, other, rapid.Bool().Draw(t, "ended"), []KeyCount{{0, 3}}, 1)
	return rapid.SampledFrom([]*Entry{sealed(s, e), sealed(s, e), AsLastResort(e), e}).Draw(t, "seal")
}

// TestRandomEntriesPreserveInvariants verifies that each shard has one primary per epoch, that epochs never decrease,
// and that refused entries change nothing. Two nodes must stay identical even if one restores from snapshots and
// receives entries twice.
func TestRandomEntriesPreserveInvariants(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, replica := New(), New()
		apply := func(index uint64, e *Entry) Result {
			before := s.Snapshot()
			epochs, primaries := epochsAndPrimaries(s)
			data := e.Encode()
			r := s.Apply(index, data)
			if err := s.check(); err != nil {
				t.Fatalf("%v: %v", e, err)
			}
			checkStep(t, s, before, r)
			checkEpochs(t, s, epochs, primaries)
			if rapid.IntRange(0, 9).Draw(t, "restart") == 0 {
				restored := New()
				if err := restored.Restore(replica.Snapshot()); err != nil {
					t.Fatal(err)
				}
				if !reflect.DeepEqual(restored, replica) {
					t.Fatalf("restored %+v\nwant %+v", restored, replica)
				}
				replica = restored
			}
			if other := replica.Apply(index, data); !reflect.DeepEqual(other, r) {
				t.Fatalf("%v: one node returned %+v, the other %+v", e, other, r)
			}
			if again := replica.Apply(index, data); again.Refused != Replayed {
				t.Fatalf("applied twice: %+v", again)
			}
			if !bytes.Equal(s.Snapshot(), replica.Snapshot()) {
				t.Fatalf("states differ after %v", e)
			}
			return r
		}
		apply(3, NewBootstrap(id("c"), "c", topology.EvenSlots(4), testMember("a", 1, 'a'), 1))
		index := uint64(3)
		for range rapid.IntRange(1, 60).Draw(t, "entries") {
			index += uint64(rapid.IntRange(1, 3).Draw(t, "gap"))
			apply(index, randomEntry(t, s))
		}
	})
}

// checkStep verifies that the epoch increased if and only if the state changed.
func checkStep(t *rapid.T, s *State, before []byte, r Result) {
	prev := New()
	if err := prev.Restore(before); err != nil {
		t.Fatal(err)
	}
	if want := prev.Epoch(); r.Changed && s.Epoch() != want+1 || !r.Changed && s.Epoch() != want {
		t.Fatalf("%+v: epoch %d after %d", r, s.Epoch(), want)
	}
	checkLogVersions(t, prev, s)
	checkEmptiedShards(t, prev, s)
	prev.applied = s.applied
	if current := s.Snapshot(); r.Changed == bytes.Equal(prev.Snapshot(), current) {
		t.Fatalf("result %+v does not match the change in state", r)
	}
	if r.Changed && r.Refused != Accepted {
		t.Fatalf("refused and changed: %+v", r)
	}
}

// checkEmptiedShards verifies S4.
func checkEmptiedShards(t *rapid.T, prev, s *State) {
	for i, before := range prev.shards {
		if sh := &s.shards[i]; sh.Epoch == before.Epoch || sh.Origin.Kind != topology.OriginEmpty ||
			before.justEmptied() {
			continue
		}
		for _, n := range slices.Concat(before.InSync.Without(before.Primary).Members(), before.Stale.Members()) {
			if prev.isRunning(prev.ByNumber(n)) {
				t.Fatalf("shard %d was emptied although member %d has a copy: %+v", i, n, before)
			}
		}
	}
}

// checkLogVersions verifies that a log's version never decreases, and that it increases whenever the log's shards,
// their epochs or its in-sync replicas change.
func checkLogVersions(t interface{ Fatalf(string, ...any) }, prev, s *State) {
	describe := func(s *State, m *Member) string {
		epochs := map[int]uint64{}
		for i, sh := range s.shards {
			if sh.Primary == m.Number {
				epochs[i] = sh.Epoch
			}
		}
		return fmt.Sprint("epochs ", epochs, " and replicas ", m.InSync)
	}
	for i := range prev.members {
		old := &prev.members[i]
		m := s.ByID(old.ID)
		if m == nil {
			continue
		}
		before, after := describe(prev, old), describe(s, m)
		if m.LogVersion < old.LogVersion || before != after && m.LogVersion == old.LogVersion {
			t.Fatalf("member %d had %s in version %d, and has %s in version %d",
				m.Number, before, old.LogVersion, after, m.LogVersion)
		}
	}
}

func epochsAndPrimaries(s *State) (epochs []uint64, primaries []string) {
	for i := range s.Shards() {
		assignment := s.Assignment(i)
		epochs = append(epochs, assignment.Epoch)
		m := s.ByNumber(assignment.Primary)
		primaries = append(primaries, fmt.Sprint(m.ID, m.Incarnation))
	}
	return epochs, primaries
}

// checkEpochs verifies that shard epochs never decrease, and that a shard has the same primary incarnation throughout
// an epoch.
func checkEpochs(t *rapid.T, s *State, epochs []uint64, primaries []string) {
	newEpochs, newPrimaries := epochsAndPrimaries(s)
	for i := range epochs {
		if newEpochs[i] < epochs[i] {
			t.Fatalf("shard %d: epoch %d after %d", i, newEpochs[i], epochs[i])
		}
		if newPrimaries[i] != primaries[i] && newEpochs[i] == epochs[i] {
			t.Fatalf("shard %d changed primary within one epoch", i)
		}
	}
}

// bootstrapped returns a catalog with the given members, and a function that applies entries to it. Like the leader,
// that function first seals a log if the entry requires it.
func bootstrapped(t *testing.T, shards int, letters ...string) (s *State, apply func(*Entry) Result) {
	t.Helper()
	s = New()
	apply = func(e *Entry) Result {
		prev := &State{memberList: memberList{slices.Clone(s.members)}, shards: slices.Clone(s.shards)}
		r := s.Apply(s.Applied()+1, sealed(s, e).Encode())
		if err := s.check(); err != nil {
			t.Fatal(err)
		}
		checkLogVersions(t, prev, s)
		return r
	}
	apply(NewBootstrap(id("c"), "the cluster", topology.EvenSlots(shards),
		testMember(letters[0], 1, uint64(letters[0][0])), 1))
	for _, l := range letters[1:] {
		if err := apply(NewJoin(testMember(l, 1, uint64(l[0])), nil, 1)).Err(); err != nil {
			t.Fatal(err)
		}
	}
	return s, apply
}

func TestTopology(t *testing.T) {
	s, apply := bootstrapped(t, 2, "a", "b", "c")
	apply(NewLead(7))
	move := apply(NewMoveBegin(1, 1, id("b"))).Move
	apply(NewDown(s.ByID(id("c")), 7, nil, 30))
	slots := topology.EvenSlots(2)
	got := s.Topology(id("b"), 'a', []uint64{'c', 'a', 99})
	member := func(n topology.MemberNumber, l string) topology.Member {
		m := testMember(l, 1, 0).Member
		m.Number, m.IncarnationID, m.Since = n, topology.IncarnationID(n), 1
		return m
	}
	down := member(3, "c")
	down.State, down.Since = topology.Down, 30
	want := &topology.Topology{
		Slots: slots, Epoch: 6, ClusterID: id("c"), ClusterName: "the cluster", Self: 2,
		Members: []topology.Member{member(1, "a"), member(2, "b"), down},
		Assignments: []topology.Assignment{
			{Primary: 1, Epoch: 1, SinceEpoch: 1, InSync: topology.MemberSet{1}},
			{Primary: 1, Epoch: 1, SinceEpoch: 1, InSync: topology.MemberSet{1}, MoveTarget: 2, MoveID: move},
		},
		Leader: 1, Voters: []topology.MemberNumber{1, 3}, LastIncarnationID: 3,
		ReplicationFactor: topology.DefaultReplicationFactor, ClusterVersion: clusterversion.Current,
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
	apply(NewMoveCommit(1, move))
	if got.Assignments[1].Primary != 1 {
		t.Error("an existing topology was modified")
	}
}

func TestLimits(t *testing.T) {
	slowtest.Skip(t)
	s, apply := bootstrapped(t, 1, "a")
	refused := func(want Refusal, e *Entry) {
		t.Helper()
		if got := apply(e).Refused; got != want {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	long := func(n int) string { return strings.Repeat("x", n) }
	refused(TooLarge, NewSettings(long(MaxSettingName+1), ""))
	refused(TooLarge, NewSettings("x", long(MaxSettingValue+1)))
	refused(Malformed, NewSettings("", ""))
	refused(TooLarge, NewScriptLoad(make([]byte, MaxScript+1)))
	refused(TooLarge, NewScriptLoad(make([]byte, MaxEntry)))
	named := testMember("b", 1, 9)
	named.Name = long(MaxText + 1)
	refused(Malformed, NewJoin(named, nil, 0))
	named.Name, named.Host = "", long(MaxHost+1)
	refused(Malformed, NewJoin(named, nil, 0))

	var pairs []string
	for i := range MaxSettings {
		pairs = append(pairs, fmt.Sprint("name", i), "")
	}
	refused(Accepted, NewSettings(pairs...))
	refused(TooManySettings, NewSettings("name0", "1", "one more", ""))
	if v, _ := s.Setting("name0"); v != "" {
		t.Error("a refused entry was partly applied")
	}
	for i := range MaxScriptBytes / MaxScript {
		body := make([]byte, MaxScript)
		body[0] = byte(i)
		refused(Accepted, NewScriptLoad(body))
	}
	refused(TooManyScripts, NewScriptLoad([]byte("one more")))

	for n := range MaxMembers - 1 {
		m := testMember("b", 1, uint64(1000+n))
		m.ID, m.Name = fmt.Sprintf("%040x", n), fmt.Sprintf("%0*d", MaxText, n)
		refused(Accepted, NewJoin(m, nil, 0))
	}
	refused(TooManyMembers, NewJoin(testMember("d", 1, 9), nil, 0))
	if b := s.Snapshot(); len(b) > MaxSnapshot {
		t.Errorf("snapshot of %d bytes exceeds MaxSnapshot", len(b))
	}
	if err := New().Restore(make([]byte, MaxSnapshot+1)); err == nil {
		t.Error("an oversized snapshot was accepted")
	}
}

// TestIncarnationIDsAreUnique verifies that IDs are not reused across restarts, removals and snapshots until the
// counter wraps around.
func TestIncarnationIDsAreUnique(t *testing.T) {
	s, apply := bootstrapped(t, 1, "a", "b")
	last := s.ByID(id("b")).IncarnationID
	for n := uint64(2); n < 9; n++ {
		apply(rejoinEntry("b", n, 'b', nil, 0))
		b := s.ByID(id("b"))
		if b.IncarnationID != last+1 {
			t.Fatalf("incarnation ID %d follows %d", b.IncarnationID, last)
		}
		last = b.IncarnationID
		if n%3 == 0 {
			apply(NewLeaving(b.ID, 0))
			apply(NewLeft(b.ID))
			if err := s.Restore(s.Snapshot()); err != nil {
				t.Fatal(err)
			}
		}
	}
	s.lastIncarnationID = topology.MaxIncarnationID
	apply(rejoinEntry("b", 9, 'b', nil, 0))
	if incarnationID := s.ByID(id("b")).IncarnationID; incarnationID != 2 { // ID 1 is still in use by a.
		t.Errorf("incarnation ID after wraparound is %d, want 2", incarnationID)
	}
}

// rejoinEntry returns the join entry of a member whose previous incarnation is known to have ended.
func rejoinEntry(letter string, incarnation, raftID uint64, keys []KeyCount, at int64) *Entry {
	join := NewJoin(testMember(letter, incarnation, raftID), keys, at)
	join.GetJoin().Ended = incarnation - 1
	return join
}

// TestPastIncarnationsAreBounded verifies that the eight most recent past incarnations are remembered.
func TestPastIncarnationsAreBounded(t *testing.T) {
	_, apply := bootstrapped(t, 1, "a")
	for n := uint64(2); n < 12; n++ {
		if r := apply(rejoinEntry("a", n, 'a', nil, 0)); !r.Changed {
			t.Fatalf("incarnation %d: %+v", n, r)
		}
	}
	for n := uint64(3); n < 11; n++ {
		if r := apply(NewJoin(testMember("a", n, 'a'), nil, 0)); r.Refused != StaleIncarnation {
			t.Errorf("incarnation %d: %+v", n, r)
		}
	}
}

// TestRestoreRejectsInvalidState verifies that an invalid snapshot is rejected and leaves the state unchanged.
func TestRestoreRejectsInvalidState(t *testing.T) {
	s, apply := bootstrapped(t, 2, "a", "b")
	apply(NewMoveBegin(0, 1, id("b")))
	apply(NewSettings("a", "1", "b", "2"))
	valid := s.Snapshot()
	for name, corrupt := range map[string]func(e *troupev1.CatalogSnapshot){
		"unknown primary":      func(e *troupev1.CatalogSnapshot) { e.Shards[0].Primary = 9 },
		"primary out of range": func(e *troupev1.CatalogSnapshot) { e.Shards[0].Primary = 1<<16 + 1 },
		"unknown origin":       func(e *troupev1.CatalogSnapshot) { e.Shards[1].OriginKind = 1 << 8 },
		"origin without details": func(e *troupev1.CatalogSnapshot) {
			e.Shards[1].OriginKind = uint32(topology.OriginSwitchedOver)
		},
		"set without a primary": func(e *troupev1.CatalogSnapshot) { e.Shards[0].InSync = nil },
		"unlisted replica":      func(e *troupev1.CatalogSnapshot) { e.Shards[0].InSync = []uint32{1, 2} },
		"unknown stale member":  func(e *troupev1.CatalogSnapshot) { e.Shards[0].Stale = []uint32{9} },
		"repeated stale member": func(e *troupev1.CatalogSnapshot) { e.Shards[0].Stale = []uint32{2, 2} },
		"zero epoch":            func(e *troupev1.CatalogSnapshot) { e.Shards[1].Epoch = 0 },
		"move to the primary":   func(e *troupev1.CatalogSnapshot) { e.Shards[0].MoveTarget = 1 },
		"move without an ID":    func(e *troupev1.CatalogSnapshot) { e.Shards[0].Move = 0 },
		"move ID in the future": func(e *troupev1.CatalogSnapshot) { e.Shards[0].Move = 99 },
		"split without a move":  func(e *troupev1.CatalogSnapshot) { e.Shards[1].SplitAt = 9000 },
		"split out of range":    func(e *troupev1.CatalogSnapshot) { e.Shards[0].SplitAt = 9000 },
		"duplicate number":      func(e *troupev1.CatalogSnapshot) { e.Members[1].Number = 1 },
		"number out of range":   func(e *troupev1.CatalogSnapshot) { e.Members[1].Number = 1024 },
		"duplicate node ID":     func(e *troupev1.CatalogSnapshot) { e.Members[1].Id = e.Members[0].Id },
		"duplicate raft ID": func(e *troupev1.CatalogSnapshot) {
			e.Members[1].RaftId = e.Members[0].RaftId
		},
		"no members": func(e *troupev1.CatalogSnapshot) { e.Members = nil },
		"no shards":  func(e *troupev1.CatalogSnapshot) { e.Shards = nil },
		"no cluster": func(e *troupev1.CatalogSnapshot) { e.ClusterId = nil },
		"unsorted": func(e *troupev1.CatalogSnapshot) {
			e.Settings[0], e.Settings[1] = e.Settings[1], e.Settings[0]
		},
		"settings epoch in the future":   func(e *troupev1.CatalogSnapshot) { e.SettingsEpoch = 99 },
		"applied index behind the epoch": func(e *troupev1.CatalogSnapshot) { e.Applied = 1 },
	} {
		e, err := troupev1.DecodeCatalogSnapshot(valid)
		if err != nil {
			t.Fatal(err)
		}
		corrupt(e)
		if err := s.Restore(e.Encode()); err == nil {
			t.Errorf("%s: the snapshot was accepted", name)
		}
	}
	if err := s.Restore([]byte{0xff}); err == nil {
		t.Error("garbage was accepted")
	}
	if !bytes.Equal(s.Snapshot(), valid) {
		t.Error("a rejected snapshot changed the state")
	}
	if err := New().Restore(New().Snapshot()); err != nil {
		t.Errorf("restoring the empty state: %v", err)
	}
}

func TestMachineReportsResults(t *testing.T) {
	var got []Result
	m := &Machine{State: New(), Done: func(_ uint64, r Result) { got = append(got, r) }}
	m.Apply(1, NewBootstrap(id("c"), "", topology.EvenSlots(1), testMember("a", 1, 1), 0).Encode())
	m.Apply(2, NewLeft(id("a")).Encode())
	if len(got) != 2 || !got[0].Changed || !errors.Is(got[1].Err(), NotLeaving) {
		t.Errorf("unexpected results: %+v", got)
	}
	if err := (&Machine{State: New()}).Restore(m.Snapshot()); err != nil {
		t.Error(err)
	}
}

func TestEveryRefusalHasMessage(t *testing.T) {
	for r := range numRefusals {
		if refusals[r] == "" {
			t.Errorf("refusal %d has no message", r)
		}
	}
	if got := numRefusals.Error(); got != "catalog: refused" {
		t.Error(got)
	}
}

// FuzzApply verifies that no log entry can corrupt the catalog.
func FuzzApply(f *testing.F) {
	for _, e := range []*Entry{
		NewBootstrap(id("c"), "c", topology.EvenSlots(4),
			testMember("a", 1, 1), 0), NewJoin(testMember("b", 2, 9), []KeyCount{{1, 2}}, 3),
		NewLead(3),
		NewLeaving(id("a"), 1), NewMoveBegin(1, 1, id("b")), NewMoveCommit(1, 12), NewSettings("a", "b"),
		NewScriptFlush(), NewSplitBegin(0, 1, 100, id("a")),
		{Change: &troupev1.CatalogEntry_Remove{
			Remove: &troupev1.CatalogRemove{Id: []byte(id("b")), Primaries: []*troupev1.CatalogPrimary{{Shard: 9}}},
		}},
		{Change: &troupev1.CatalogEntry_ReplicaAdd{}}, {Change: &troupev1.CatalogEntry_ReplicaDrop{}},
		{Change: &troupev1.CatalogEntry_Failover{}}, {Change: &troupev1.CatalogEntry_Down{}},
		{Change: &troupev1.CatalogEntry_Bootstrap{}},
	} {
		f.Add(e.Encode())
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, hasCluster := range []bool{false, true} {
			s := New()
			if hasCluster {
				s.Apply(9, NewBootstrap(id("c"), "c", topology.EvenSlots(2), testMember("a", 1, 1), 0).Encode())
				s.Apply(10, NewJoin(testMember("b", 1, 2), nil, 0).Encode())
				s.Apply(11, NewMoveBegin(1, 1, id("b")).Encode())
			}
			s.Apply(12, data)
			if err := s.check(); err != nil {
				t.Fatal(err)
			}
			if err := New().Restore(s.Snapshot()); err != nil {
				t.Fatal(err)
			}
			if New().Restore(data) == nil && len(data) > 0 {
				return // Restore has validated the snapshot.
			}
		}
	})
}

func TestInitialSettings(t *testing.T) {
	s := New()
	index := uint64(0)
	apply := func(e *Entry) Refusal {
		index++
		r := s.Apply(index, e.Encode())
		if err := s.check(); err != nil {
			t.Fatal(err)
		}
		return r.Refused
	}
	if r := apply(NewBootstrap(id("c"), "c", topology.EvenSlots(4),
		testMember("a", 1, 'a'), 1, "", "x")); r != Malformed ||
		s.clusterID != "" {
		t.Fatalf("bootstrap with an unnamed setting: %v", r)
	}
	apply(NewBootstrap(id("c"), "c", topology.EvenSlots(4), testMember("a", 1, 'a'), 1, "pass", "x"))
	if v, _ := s.Setting("pass"); v != "x" || s.SettingsEpoch() != 1 {
		t.Fatalf("the initial setting is %q at epoch %d", v, s.SettingsEpoch())
	}
}
