package catalog

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/transcripttest"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// id returns the node ID that a letter stands for.
func id(letter string) string { return strings.Repeat(letter, 40) }

func testMember(letter string, incarnation, raft uint64) Member {
	return Member{RaftID: raft, Member: topology.Member{
		ID: id(letter), Name: "node-" + letter, Zone: "z", Host: "h" + letter, ClientPort: 1, GossipPort: 2,
		ActorPort: 3, PeerPort: 4, Endpoints: topology.Endpoints{ClusterModePort: 5}, Incarnation: incarnation,
	}}
}

// transcript holds the state of one transcript while it runs.
type transcript struct {
	s     *State
	index uint64
	moves map[int]uint64 // the last move started, by shard
}

// args holds a command's arguments: positional ones, such as member letters, and name=value pairs.
type args struct {
	positional []string
	values     map[string]string
}

func parse(line string) (command string, a args) {
	a.values = map[string]string{}
	for i, word := range strings.Fields(line) {
		name, value, ok := strings.Cut(word, "=")
		switch {
		case i == 0:
			command = word
		case ok:
			a.values[name] = value
		default:
			a.positional = append(a.positional, word)
		}
	}
	return command, a
}

func (a args) number(name string, fallback uint64) uint64 {
	v, ok := a.values[name]
	if !ok {
		return fallback
	}
	n, err := strconv.ParseUint(v, 10, 64)
	if err != nil {
		panic(err)
	}
	return n
}

func (a args) arg(i int) string {
	if i >= len(a.positional) {
		return ""
	}
	return a.positional[i]
}

// keys parses keys=shard:n,shard:n.
func (a args) keys() (keys []KeyCount) {
	for pair := range strings.SplitSeq(a.values["keys"], ",") {
		var k KeyCount
		if n, _ := fmt.Sscanf(pair, "%d:%d", &k.Shard, &k.Keys); n == 2 {
			keys = append(keys, k)
		}
	}
	return keys
}

// loads returns the key counts as the leader's load reports.
func (a args) loads(s *State) *Loads {
	l := &Loads{}
	for _, k := range a.keys() {
		primary := s.ByNumber(s.Assignment(k.Shard).Primary)
		l.Report(s, primary.ID, primary.Incarnation, []ShardLoad{{Shard: k.Shard, Keys: k.Keys}})
	}
	return l
}

// storedShards parses stored=shard:epoch,shard:m7, where m7 stands for the move with ID 7.
func (a args) storedShards() (stored []topology.StoredShard) {
	for pair := range strings.SplitSeq(a.values["stored"], ",") {
		var k topology.StoredShard
		if n, _ := fmt.Sscanf(pair, "%d:m%d", &k.Shard, &k.MoveID); n == 2 {
			stored = append(stored, k)
		} else if n, _ := fmt.Sscanf(pair, "%d:%d", &k.Shard, &k.Epoch); n == 2 {
			stored = append(stored, k)
		}
	}
	return stored
}

func (tr *transcript) member(a args) Member {
	letter := a.arg(0)
	m := testMember(letter, a.number("inc", 1), a.number("raft", uint64(letter[0])))
	m.DiskID, m.Witness = a.number("disk", 0), a.number("witness", 0) == 1
	if v, ok := a.values["host"]; ok {
		m.Host = v
	}
	if v, ok := a.values["port"]; ok {
		m.ClientPort, _ = strconv.Atoi(v)
	}
	return m
}

func (tr *transcript) entry(command string, a args) *Entry {
	at := int64(a.number("at", 0))
	shard := int(a.number("shard", 0))
	current := tr.s.ByID(id(a.arg(0)))
	if current == nil {
		current = &Member{Member: topology.Member{ID: id(a.arg(0))}}
	}
	subject := *current
	subject.Incarnation = a.number("inc", current.Incarnation)
	subject.livenessEpoch = a.number("liveness-epoch", current.livenessEpoch)
	subject.LogVersion = a.number("log-version", current.LogVersion)
	switch command {
	case "bootstrap":
		slots := &topology.Slots{}
		if n := int(a.number("shards", 4)); n > 0 {
			slots = topology.EvenSlots(n)
		}
		return NewBootstrap(id(a.values["id"]), "c", slots, tr.member(a), at)
	case "lead":
		return NewLead(a.number("term", 0))
	case "join":
		join := NewJoin(tr.member(a), a.keys(), at)
		join.GetJoin().Ended = a.number("ended", current.Incarnation)
		AddStoredShards(join, a.storedShards())
		return join
	case "down":
		return NewDown(&subject, a.number("term", tr.s.Term()), a.keys(), at)
	case "up":
		return NewUp(&subject, a.number("term", tr.s.Term()), at)
	case "leaving":
		return NewLeaving(current.ID, at)
	case "stay":
		return NewStay(current.ID, at)
	case "left":
		return NewLeft(current.ID)
	case "begin-move":
		return NewMoveBegin(shard, a.number("epoch", 1), current.ID, tr.numbers(a.values["replicas"]).Members()...)
	case "place":
		var placements []Placement
		for _, stored := range a.storedShards() {
			placements = append(placements, Placement{stored.Shard, stored.Epoch, tr.numbers(a.arg(0))})
		}
		return NewPlaceReplicas(placements...)
	case "commit-move":
		return NewMoveCommit(shard, a.number("move", tr.moves[shard]))
	case "abort-move":
		return NewMoveAbort(shard, a.number("move", tr.moves[shard]))
	case "set":
		return NewSettings(a.positional...)
	case "load-script":
		return NewScriptLoad([]byte(a.arg(0)))
	case "flush-scripts":
		return NewScriptFlush()
	case "balance":
		return NewBalance(a.arg(0) == "off")
	case "add-replica":
		return NewReplicaAdd(&subject, tr.incarnationRef(a), a.storedShards())
	case "drop-replica":
		e := NewReplicaDrop(&subject, tr.incarnationRef(a), false)
		e.GetReplicaDrop().Idle, e.GetReplicaDrop().Retained = a.arg(2) == "idle", a.arg(2) == "retained"
		return e
	case "failover":
		var candidates []*Member
		for _, letter := range a.arg(1) {
			candidates = append(candidates, tr.s.ByID(id(string(letter))))
		}
		e := NewFailover(&subject, candidates, a.arg(2) == "ended", a.keys(), at)
		e.GetFailover().Partial = a.number("partial", 0) == 1
		letters, ok := a.values["reporters"]
		if !ok {
			return sealed(tr.s, e)
		}
		var reporters []topology.IncarnationID
		for _, letter := range letters {
			reporters = append(reporters, tr.s.ByID(id(string(letter))).IncarnationID)
		}
		return WithReports(e, subject.LogVersion, a.number("cut", testCut), reporters)
	case "restart":
		return NewGracefulRestart(&subject, a.arg(1) == "cancel", at)
	case "switchover":
		return NewSwitchover(&subject, tr.incarnationRef(a), a.storedShards(), 100, a.arg(2) == "temporary")
	case "empty":
		return &Entry{}
	}
	panic("unknown command " + command)
}

// numbers returns the members that the letters stand for.
func (tr *transcript) numbers(letters string) (members topology.MemberSet) {
	for _, letter := range letters {
		members = members.With(tr.s.ByID(id(string(letter))).Number)
	}
	return members
}

// incarnationRef returns the incarnation that the second argument names.
func (tr *transcript) incarnationRef(a args) IncarnationRef {
	replica := tr.s.ByID(id(a.arg(1)))
	return IncarnationRef{replica.ID, a.number("replica-inc", replica.Incarnation)}
}

func (tr *transcript) run(line string) string {
	command, a := parse(line)
	switch command {
	case "prerequisite": // Apply the entry that must precede a join.
		v := View{At: int64(a.number("at", 0)), Loads: a.loads(tr.s)}
		if a.arg(1) == "no-heartbeats" { // No member has sent a recent heartbeat.
			v.LastHeartbeat = func(*Member) (HeartbeatInfo, bool) { return HeartbeatInfo{}, false }
		}
		e := tr.s.Prerequisite(tr.entry("join", a), v)
		if e == nil {
			return "none"
		}
		return tr.apply(sealed(tr.s, e))
	case "show":
		return formatState(tr.s)
	case "replay":
		return formatResult(tr.s.Apply(tr.index, NewBalance(true).Encode()))
	case "garbage":
		tr.index++
		return formatResult(tr.s.Apply(tr.index, []byte{0xff, 1, 2}))
	case "remove":
		e, err := tr.s.NewRemove(id(a.arg(0)), a.keys(), int64(a.number("at", 0)))
		if err != nil {
			// The entry itself must be refused for the same reason.
			e = &Entry{Change: &troupev1.CatalogEntry_Remove{Remove: &troupev1.CatalogRemove{Id: []byte(id(a.arg(0)))}}}
			return err.Error() + "; " + tr.apply(e)
		}
		if a.arg(1) == "incomplete" { // The plan omits a shard.
			e.GetRemove().Primaries = e.GetRemove().Primaries[1:]
		}
		return tr.apply(e)
	}
	return tr.apply(tr.entry(command, a))
}

func (tr *transcript) apply(e *Entry) string {
	tr.index++
	e.Request = tr.index
	r := tr.s.Apply(tr.index, e.Encode())
	if r.Request != tr.index {
		return "the result has the wrong request ID"
	}
	if err := tr.s.check(); err != nil {
		return err.Error()
	}
	if r.Move != 0 {
		tr.moves[int(e.GetMoveBegin().GetShard())] = r.Move
	}
	return formatResult(r)
}

func formatResult(r Result) string {
	if err := r.Err(); err != nil {
		return err.Error()
	}
	out := fmt.Sprint("unchanged, epoch ", r.Epoch)
	if r.Changed {
		out = fmt.Sprint("epoch ", r.Epoch)
	}
	if r.Number != 0 {
		out += fmt.Sprint(", number ", r.Number)
	}
	if r.Move != 0 {
		out += fmt.Sprint(", move ", r.Move)
	}
	return out
}

func formatState(s *State) string {
	var b strings.Builder
	fmt.Fprintf(&b, "epoch %d term %d\n", s.Epoch(), s.Term())
	for _, m := range s.Members() {
		fmt.Fprintf(&b, "member %d %s %s since %d inc %d raft %d host %s\n", m.Number, m.ID[:1], m.State, m.Since,
			m.Incarnation, m.RaftID, m.Host)
		if m.Restarting {
			b.WriteString("  restarting\n")
		}
		for _, replica := range m.InSync {
			fmt.Fprintf(&b, "  in-sync replica: incarnation %d of member %d\n", replica.IncarnationID, replica.Member)
		}
	}
	for _, prev := range s.previous {
		fmt.Fprintf(&b, "previous incarnation %d held by member %d", prev.IncarnationID, prev.Member)
		if prev.SourceIncarnation != 0 {
			fmt.Fprintf(&b, ", source log %d", prev.SourceIncarnation)
		}
		b.WriteByte('\n')
	}
	for i := range s.Shards() {
		assignment := s.Assignment(i)
		fmt.Fprintf(&b, "shard %d primary %d epoch %d", i, assignment.Primary, assignment.Epoch)
		if assignment.SinceEpoch != assignment.Epoch {
			fmt.Fprintf(&b, " since %d", assignment.SinceEpoch)
		}
		if assignment.Origin.From != 0 {
			fmt.Fprintf(&b, " promoted from incarnation %d", assignment.Origin.From)
		}
		if assignment.Origin.Cut != 0 {
			fmt.Fprintf(&b, " cut %d", assignment.Origin.Cut)
		}
		if assignment.InSync.Len() > 1 {
			fmt.Fprintf(&b, " in sync %v", assignment.InSync.Members())
		}
		if assignment.AwaitsLinks() {
			fmt.Fprintf(&b, " unlinked %v", assignment.Unlinked.Members())
		}
		if assignment.Wanted.Len() > 0 {
			fmt.Fprintf(&b, " wanted %v", assignment.Wanted.Members())
		}
		if assignment.Stale.Len() > 0 {
			fmt.Fprintf(&b, " stale %v", assignment.Stale.Members())
		}
		if assignment.IsUnderReplicated() {
			b.WriteString(" under-replicated")
		}
		if assignment.PreferredPrimary != 0 {
			fmt.Fprintf(&b, " preferred primary %d", assignment.PreferredPrimary)
		}
		if assignment.MoveTarget != 0 {
			fmt.Fprintf(&b, " to %d move %d", assignment.MoveTarget, assignment.MoveID)
		}
		if assignment.MoveReplicas.Len() > 0 {
			fmt.Fprintf(&b, " with %v", assignment.MoveReplicas.Members())
		}
		if assignment.LostAt != 0 {
			fmt.Fprintf(&b, " lost %d keys at %d", assignment.LostKeys, assignment.LostAt)
		}
		b.WriteByte('\n')
	}
	s.EachSetting(func(name, value string) { fmt.Fprintf(&b, "setting %s %s\n", name, value) })
	s.EachScript(func(sha, body string) { fmt.Fprintf(&b, "script %s %s\n", sha[:8], body) })
	return strings.TrimSuffix(b.String(), "\n")
}

// TestTranscripts runs the files in testdata.
func TestTranscripts(t *testing.T) {
	transcripttest.Run(t, func() transcripttest.Machine {
		tr := &transcript{s: New(), moves: map[int]uint64{}}
		return tr.run
	})
}
