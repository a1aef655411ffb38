package catalog

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

// formatActions describes the actions, abbreviating node IDs to one letter.
func formatActions(s *State, actions []Action) string {
	var parts []string
	for _, a := range actions {
		text := a.String()
		if p, ok := a.(Propose); ok && p.Entry.GetLeft() != nil {
			text = "left " + string(p.Entry.GetLeft().GetId()[:1])
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, "; ")
}

// parseRaftGroup parses a Raft configuration in which each letter is a peer. Letters before a dash are voters, and
// letters after it are learners. A capital letter is an inactive peer, and a letter after a dot is a lagging peer.
func parseRaftGroup(self string, text string) Raft {
	r := Raft{Self: uint64(self[0]), Commit: 1000}
	voter, match := true, uint64(1000)
	for _, c := range text {
		switch {
		case c == '-':
			voter = false
		case c == '.':
			match = 0
		case c >= 'A' && c <= 'Z':
			r.Peers = append(r.Peers, Peer{ID: uint64(c - 'A' + 'a'), Voter: voter, Match: match})
			match = 1000
		default:
			r.Peers = append(r.Peers, Peer{ID: uint64(c), Voter: voter, Active: true, Match: match})
			match = 1000
		}
	}
	return r
}

// TestVoters checks the controller's next configuration change after all of its timeouts have passed. Each letter in
// members is a member, and the letter at the same position in zones is its zone. See parseRaftGroup for the format of
// raft.
func TestVoters(t *testing.T) {
	// The Raft IDs are ASCII codes: a 97, b 98, c 99, d 100, e 101, f 102.
	for _, c := range []struct {
		name, members, zones, down, leaving, raft, want string
	}{
		{"alone", "a", "", "", "", "a", ""},
		{"missing member is added", "ab", "", "", "", "a", "add learner 98"},
		{"missing member is not added while unreachable", "ab", "", "b", "", "a", ""},
		{"two members: one voter", "ab", "", "", "", "a-b", ""},
		{"three members: first promotion", "abc", "", "", "", "a-bc", "add voter 98"},
		{"three members: second promotion", "abc", "", "", "", "ab-c", "add voter 99"},
		{"three members: last one lags", "abc", "", "", "", "ab-.c", ""},
		{"three members: two lag", "abc", "", "", "", "a-.b.c", ""},
		{"three members: one lags, avoid an even number", "abc", "", "", "", "a-b.c", ""},
		{"four members: three voters", "abcd", "", "", "", "abc-d", ""},
		{"five members: five voters", "abcde", "", "", "", "abc-de", "add voter 100"},
		{"five members: one lags", "abcde", "", "", "", "abc-d.e", ""},
		{"dead voter is replaced", "abcd", "", "b", "", "aBc-d", "add voter 100"},
		{"dead voter is then demoted", "abcd", "", "b", "", "aBcd", "add learner 98"},
		{"dead voter stays without a replacement", "abc", "", "b", "", "aBc", ""},
		{"inactive voter is not replaced", "abcd", "", "", "", "aBc-d", ""},
		{"two of five dead: one is replaced", "abcdef", "", "bc", "", "aBCde-f", "add voter 102"},
		{"two of five dead: only one is demoted", "abcdef", "", "bc", "", "aBCdef", "add learner 99"},
		{"dead voter is demoted first", "abcdef", "", "c", "", "abCdef", "add learner 99"},
		{"no change that would lose quorum", "abcd", "", "b", "", "aBC-d", ""},
		{"removed member's voter is dropped immediately", "acd", "", "", "", "aBc-d", "remove 98"},
		{"removed voter is then replaced", "acd", "", "", "", "ac-d", "add voter 100"},
		{"removed member's learner is dropped", "ac", "", "", "", "a-Bc", "remove 98"},
		{"two members left: one voter", "ac", "", "", "", "ac", "add learner 99"},
		{"one change at a time", "abcdef0", "", "bc", "", "aBCdef-0", "add learner 98"},
		{"new zone is promoted first", "abcdef", "xxxxyz", "", "", "abc-def", "add voter 101"},
		{"three of five in one zone: one is demoted", "abcde", "xxxyz", "", "", "abcde", "add learner 98"},
		{"three of five in one zone: then another", "abcde", "xxxyz", "", "", "acde-b", "add learner 99"},
		{"three of five in one zone: three voters", "abcde", "xxxyz", "", "", "ade-bc", ""},
		{"three voters remain while a zone is down", "abcde", "xxxyz", "e", "", "abd-cE", ""},
		{"a second node in a small zone allows five", "abcdef", "xxxyzz", "", "", "ade-bcf", "add voter 98"},
		{"a leaving node does not count", "abcdef", "xxxyzz", "", "f", "ade-bcf", ""},
		{"a fourth zone allows five", "abcdef", "xxxyzw", "", "", "ade-bcf", "add voter 102"},
		{"two zones: five voters", "abcde", "xxxxy", "", "", "abcde", ""},
		{"surplus voter is then demoted", "abcdef", "xxxyyz", "", "", "abcdef", "add learner 99"},
		{"three zones", "abcd", "xxyz", "", "", "abc-d", "add voter 100"},
		{"three zones: already spread", "abcd", "xxyz", "", "", "acd-b", ""},
		{"leaving voter is replaced", "abcd", "", "", "b", "abc-d", "add voter 100"},
		{"three members: leaving one is demoted first", "abc", "", "", "c", "abc", "add learner 99"},
		{"three members: then another is demoted", "abc", "", "", "c", "ab-c", "add learner 98"},
		{"three members: leader leaves", "abc", "", "", "a", "abc", "transfer leadership to 98"},
		{"leaving leader is replaced", "abcd", "", "", "a", "abc-d", "add voter 100"},
		{"leaving leader transfers leadership", "abcd", "", "", "a", "abcd", "transfer leadership to 98"},
		{"two members: leader leaves", "ab", "", "", "a", "a-b", "add voter 98"},
		{"two members: leader transfers leadership", "ab", "", "", "a", "ab", "transfer leadership to 98"},
	} {
		s, apply := bootstrapped(t, 1, "a")
		for i, m := range c.members[1:] {
			joiner := testMember(string(m), 1, uint64(m))
			if c.zones != "" {
				joiner.Zone = c.zones[i+1 : i+2]
			}
			if err := apply(NewJoin(joiner, nil, 1)).Err(); err != nil {
				t.Fatal(err)
			}
		}
		if c.zones != "" {
			first := testMember("a", 1, 'a')
			first.Zone = c.zones[:1]
			apply(NewJoin(first, nil, 1))
		}
		for _, m := range c.down {
			apply(NewDown(s.ByID(id(string(m))), 0, nil, 1))
		}
		for _, m := range c.leaving {
			apply(NewLeaving(id(string(m)), 1))
		}
		// Pause balancing, so that only configuration changes are expected.
		apply(NewBalance(true))
		apply(NewSettings("replication-factor", "1"))
		controller, raft := NewController(0), parseRaftGroup("a", c.raft)
		alive := func(memberID string) bool { return !strings.Contains(c.down, memberID[:1]) }
		controller.Decide(s, View{Raft: raft, Alive: alive})
		now := int64(voterReplaceTimeout + learnerRemovalDelay)
		controller.issuedAt = map[string]int64{}
		got := decideWithPlan(controller, s, View{Now: now, Raft: raft, Alive: alive})
		for i, a := range got {
			if p, ok := a.(Propose); ok && strings.HasPrefix(p.description, "move") {
				got = got[:i] // Ignore the moves that drain the leaving member.
				break
			}
		}
		if text := formatActions(s, got); text != c.want && !strings.HasPrefix(text, c.want+"; left") {
			t.Errorf("%s: got %q, want %q", c.name, text, c.want)
		}
		raft.Pending = true
		for _, a := range controller.Decide(s, View{Now: now + reproposeInterval, Raft: raft, Alive: alive}) {
			if _, ok := a.(Propose); !ok {
				t.Errorf("%s: got %v while another change is pending", c.name, a)
			}
		}
	}
}

// TestUnresponsiveLearnerIsNotPromoted verifies that a learner that has never responded is not promoted, however short
// the log is. The consensus layer would refuse the change.
func TestUnresponsiveLearnerIsNotPromoted(t *testing.T) {
	s, apply := bootstrapped(t, 1, "a", "b", "c")
	apply(NewBalance(true))
	raft := parseRaftGroup("a", "ab-.c")
	raft.Commit = maxLearnerLag / 2
	if got := formatActions(s, NewController(0).Decide(s, View{Raft: raft})); got != "" {
		t.Error(got)
	}
}

// TestDownMemberBecomesLearner covers a new member that is marked down before it has received the catalog, because
// gossip noticed it late. The member needs the catalog to send heartbeats, so it must be added as a learner even though
// it is down.
func TestDownMemberBecomesLearner(t *testing.T) {
	s, apply := bootstrapped(t, 1, "a", "b")
	apply(NewBalance(true))
	apply(NewDown(s.ByID(id("b")), 0, nil, 1))
	for _, alive := range []bool{false, true} {
		want := map[bool]string{true: "add learner 98"}[alive]
		view := View{Raft: parseRaftGroup("a", "a"), Alive: func(string) bool { return alive }}
		if got := formatActions(s, NewController(0).Decide(s, view)); got != want {
			t.Errorf("alive in gossip = %v: got %q, want %q", alive, got, want)
		}
	}
}

// TestVoterTimeouts verifies that a down voter is not replaced immediately, and that a departed learner stays in the
// group long enough to learn of its removal.
func TestVoterTimeouts(t *testing.T) {
	s, apply := bootstrapped(t, 1, "a", "b", "c", "d")
	raft := parseRaftGroup("a", "aBc-d")
	controller := NewController(0)
	apply(NewDown(s.ByID(id("b")), 0, nil, 1))
	apply(NewBalance(true))
	expectAt := func(now int64, want string) {
		t.Helper()
		if got := formatActions(s, controller.Decide(s, View{Now: now, Raft: raft})); got != want {
			t.Errorf("at %d: got %q, want %q", now, got, want)
		}
	}
	expectAt(1000, "")
	expectAt(1000+voterReplaceTimeout-1, "")
	expectAt(1000+voterReplaceTimeout, "add voter 100")
	expectAt(1001+voterReplaceTimeout, "") // already requested
	expectAt(1000+voterReplaceTimeout+reproposeInterval, "add voter 100")
	apply(NewUp(s.ByID(id("b")), 0, 1))
	expectAt(20000, "")
	apply(NewDown(s.ByID(id("b")), 0, nil, 1))
	expectAt(21000, "")
	apply(NewLeaving(id("d"), 1))
	expectAt(22000, "") // d is still up and serving its clients.
	apply(NewDown(s.ByID(id("d")), 0, nil, 1))
	expectAt(22001, "left d")
	apply(NewLeft(id("d")))
	expectAt(23000, "")
	expectAt(23000+learnerRemovalDelay, "remove 100")
}

func TestMovesBegin(t *testing.T) {
	s, apply := bootstrapped(t, 8, "a", "b")
	apply(NewSettings("replication-factor", "1"))
	controller, raft := NewController(0), parseRaftGroup("a", "a-b")
	var loads Loads
	expectAt := func(now int64, want string) []Action {
		t.Helper()
		alive := func(member string) bool { return member != id("d") }
		actions := decideWithPlan(controller, s, View{Now: now, Raft: raft, Loads: &loads, Alive: alive})
		actions = slices.DeleteFunc(actions, func(a Action) bool { _, ok := a.(Propose); return !ok })
		if got := formatActions(s, actions); got != want {
			t.Fatalf("at %d: got %s\nwant %s", now, got, want)
		}
		return actions
	}
	commit := func(shard int) {
		t.Helper()
		if r := apply(NewMoveCommit(shard, s.Assignment(shard).MoveID)); !r.Changed {
			t.Fatalf("shard %d: %+v", shard, r)
		}
	}
	expectAt(0, "")
	expectAt(settleTime-1, "")
	// A member sends two shards at a time.
	moves := func(reason string, shardsAndTargets ...int) string {
		var texts []string
		for pair := range slices.Chunk(shardsAndTargets, 2) {
			texts = append(texts,
				fmt.Sprintf("move shard %d at epoch 1 from member 1 to member %d: %s", pair[0], pair[1], reason))
		}
		return strings.Join(texts, "; ")
	}
	applyAll := func(actions []Action) {
		for _, a := range actions {
			apply(a.(Propose).Entry)
		}
	}
	begin := expectAt(settleTime, moves("slot_count", 0, 2, 1, 2))
	expectAt(settleTime+1, "")
	applyAll(begin)
	expectAt(settleTime+reproposeInterval, "")
	commit(0)
	applyAll(expectAt(settleTime+reproposeInterval+1, moves("slot_count", 2, 2)))
	// A third member receives its share after settleTime.
	apply(NewJoin(testMember("c", 1, 'c'), nil, 1))
	commit(1)
	raft = parseRaftGroup("a", "a-b.c")
	expectAt(10_000, "")
	expectAt(10_000+settleTime-1, "")
	applyAll(expectAt(10_000+settleTime, moves("slot_count", 3, 3)))
	// The target fails.
	apply(NewDown(s.ByID(id("c")), 0, nil, 1))
	applyAll(expectAt(14_000, fmt.Sprintf("abort move %d of shard 3", s.Assignment(3).MoveID)))
	expectAt(14_001, "")
	// Draining starts immediately, even while balancing is paused.
	commit(2)
	apply(NewUp(s.ByID(id("c")), 0, 1))
	apply(NewBalance(true))
	apply(NewLeaving(id("a"), 1))
	applyAll(expectAt(15_000, moves("evacuate", 3, 3, 4, 3)))
	expectAt(15_001, "")
	// When the drain is cancelled, moves in progress continue but no new ones start.
	apply(NewStay(id("a"), 1))
	expectAt(15_002, "")
	commit(3)
	apply(NewMoveAbort(4, s.Assignment(4).MoveID))
	expectAt(30_000, "")
	apply(NewBalance(false))
	applyAll(expectAt(30_001, moves("slot_count", 4, 3)))
	commit(4)
	expectAt(30_002, "") // a has 3 shards, b has 3 and c has 2.
	// A member that is not alive in gossip receives no shards.
	apply(NewJoin(testMember("d", 1, 'd'), nil, 1))
	expectAt(40_000, "")
	expectAt(50_000, "")
}

// TestRepairsBeginAtOnce verifies that replicas are placed and replaced without delay, even while balancing is paused.
func TestRepairsBeginAtOnce(t *testing.T) {
	s, apply := bootstrapped(t, 2, "a", "b", "c")
	apply(NewBalance(true))
	controller, loads := NewController(0), &Loads{}
	expectWanted := func(when string, want topology.MemberNumber) {
		t.Helper()
		for _, a := range decideMoves(controller, s, View{Loads: loads}) {
			apply(a.(Propose).Entry)
		}
		controller.observe(s, View{})
		if a, b := s.Assignment(0).Wanted, s.Assignment(1).Wanted; a != topology.NewMemberSet(want) || b != a {
			t.Errorf("%s: the wanted replicas are %v and %v", when, a.Members(), b.Members())
		}
	}
	expectWanted("at first", 2)
	loads.ReportUnusable(1, []topology.MemberNumber{2})
	expectWanted("once b is unusable", 3)
	loads.ReportUnusable(1, nil)
	expectWanted("once b is usable again", 3)
	apply(NewGracefulRestart(s.ByID(id("c")), false, 1))
	expectWanted("while c restarts", 3)
	apply(NewGracefulRestart(s.ByID(id("c")), true, 1))
	apply(NewDown(s.ByID(id("c")), 0, nil, 1))
	expectWanted("once c is down", 2)
}

func TestControllerIsIdleBeforeBootstrap(t *testing.T) {
	if a := NewController(0).Decide(New(), View{Now: 99999, Raft: parseRaftGroup("a", "a")}); a != nil {
		t.Error(a)
	}
}

func TestLoads(t *testing.T) {
	s, apply := bootstrapped(t, 2, "a", "b")
	var none *Loads
	if none.Load(0) != 0 || none.Keys(s, 1) != nil {
		t.Error("nil Loads returned data")
	}
	var l Loads
	l.Report(s, id("a"), 1, []ShardLoad{sized(0, 5, 50), sized(1, 6, 60), sized(-1, 1, 1), sized(9, 1, 1)})
	l.Report(s, id("e"), 1, []ShardLoad{sized(0, 1, 1)})
	if l.Load(0) != 50 || l.Load(9) != 0 || fmt.Sprint(l.Keys(s, 1)) != "[{0 5} {1 6}]" {
		t.Errorf("unexpected loads: %+v", l)
	}
	apply(NewMoveBegin(1, 1, id("b")))
	apply(NewMoveCommit(1, s.Assignment(1).MoveID))
	if l.Load(1) != 60 || fmt.Sprint(l.Keys(s, 1), l.Keys(s, 2)) != "[{0 5}] [{1 6}]" {
		t.Error("the previous primary's report must count until the new primary reports")
	}
	apply(rejoinEntry("a", 2, 'a', l.Keys(s, 1), 9))
	if assignment := s.Assignment(0); assignment.LostKeys != 5 || l.Keys(s, 1) != nil {
		t.Errorf("after the restart: assignment %+v, key counts %v", assignment, l.Keys(s, 1))
	}
	if s.ByNumber(1).State != topology.Up {
		t.Error("the rejoined member is not up")
	}
	if fmt.Sprint(l.Keys(s, 2)) != "[{1 6}]" {
		t.Errorf("after the previous primary restarted: %v", l.Keys(s, 2))
	}
	l.Report(s, id("b"), 1, []ShardLoad{sized(1, 7, 70)})
	if fmt.Sprint(l.Keys(s, 2)) != "[{1 7}]" {
		t.Errorf("after the new primary reported: %v", l.Keys(s, 2))
	}
}

// TestKeysOfMovedShard fails a node just after it receives a shard. The recorded loss must use the key count that the
// previous primary reported. That report must be used only once, and ignored after a data loss or a further move.
func TestKeysOfMovedShard(t *testing.T) {
	s, apply := bootstrapped(t, 2, "a", "b")
	var l Loads
	l.Report(s, id("a"), 1, []ShardLoad{sized(0, 5, 5), sized(1, 6, 6)})
	l.Report(s, id("b"), 1, nil)
	for i := range 2 {
		apply(NewMoveBegin(i, s.Assignment(i).Epoch, id("b")))
		apply(NewMoveCommit(i, s.Assignment(i).MoveID))
	}
	apply(rejoinEntry("b", 2, 'b', l.Keys(s, 2), 9))
	for i := range 2 {
		if assignment := s.Assignment(i); assignment.LostAt != 9 || assignment.LostKeys != int64(5+i) {
			t.Errorf("shard %d: %+v", i, assignment)
		}
	}
	if k := l.Keys(s, 2); k != nil {
		t.Errorf("after the loss: %v", k)
	}
	apply(NewMoveBegin(0, s.Assignment(0).Epoch, id("a")))
	apply(NewMoveCommit(0, s.Assignment(0).MoveID))
	if k := l.Keys(s, 1); k != nil {
		t.Errorf("after the loss and another move: %v", k)
	}
}
