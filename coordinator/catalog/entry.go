package catalog

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/placement"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// Entry is an entry of the log. A proposer that waits for its result sets Request to a unique number. Times are in Unix
// milliseconds.
type Entry = troupev1.CatalogEntry

// Keys is how many keys a shard has, as its owner reported last.
type KeyCount struct {
	Shard int
	Keys  int64
}

// NewBootstrap founds a cluster with the member m, whose number is not needed. settings are pairs of name and
// value, and hold for all nodes.
func NewBootstrap(id, name string, shards int, m Member, at int64, settings ...string) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_Bootstrap{Bootstrap: &troupev1.CatalogBootstrap{
		ClusterId: []byte(id), Cluster: []byte(name), Shards: uint32(shards), Member: m.encodeSelf(), At: at,
		Settings: encodeSettings(settings),
	}}}
}

// describe returns what a process says of itself, which is m's and runs this version.
func (m *Member) encodeSelf() *troupev1.CatalogMember {
	e := m.encode()
	e.MinClusterVersion, e.MaxClusterVersion = minClusterVersion, ClusterVersion
	return e
}

// NewLead opens a leader's term.
func NewLead(term uint64) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_Lead{Lead: &troupev1.CatalogLead{Term: term}}}
}

// NewJoin makes m a member, or one again. The catalog sets its number and state. It is refused if the cluster
// has other values for these settings, pairs of name and value.
func NewJoin(m Member, keys []KeyCount, at int64, settings ...string) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_Join{Join: &troupev1.CatalogJoin{
		Member: m.encodeSelf(), At: at, Keys: encodeKeys(keys), Claims: claimsOf(m.ID, settings),
	}}}
}

// Keep adds to a NewJoin the data that the member's disk has, at most one of each shard.
func AddStoredShards(join *Entry, stored []topology.StoredShard) {
	join.GetJoin().StoredShards = append(join.GetJoin().StoredShards, encodeStoredShards(stored)...)
}

func encodeStoredShards(stored []topology.StoredShard) (e []*troupev1.CatalogStoredShard) {
	for _, k := range stored {
		e = append(e, &troupev1.CatalogStoredShard{Shard: uint32(k.Shard), Epoch: k.Epoch, Move: k.MoveID})
	}
	return e
}

// NewDown says that m's lease has run out.
func NewDown(m *Member, term uint64, keys []KeyCount, at int64) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_Down{Down: &troupev1.CatalogDown{
		Id: []byte(m.ID), Incarnation: m.Incarnation, Term: term, At: at, LivenessEpoch: m.livenessEpoch, Keys: encodeKeys(keys),
	}}}
}

// NewUp says that m sends heartbeats again.
func NewUp(m *Member, term uint64, at int64) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_Up{Up: &troupev1.CatalogUp{
		Id: []byte(m.ID), Incarnation: m.Incarnation, Term: term, At: at, LivenessEpoch: m.livenessEpoch,
	}}}
}

// NewLeaving makes the member with this identity leave: its shards will move to others.
func NewLeaving(id string, at int64) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_Leaving{Leaving: &troupev1.CatalogLeaving{Id: []byte(id), At: at}}}
}

// NewStay takes NewLeaving back.
func NewStay(id string, at int64) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_Stay{Stay: &troupev1.CatalogStay{Id: []byte(id), At: at}}}
}

// NewLeft ends the membership of a member that is leaving and owns nothing.
func NewLeft(id string) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_Left{Left: &troupev1.CatalogLeft{Id: []byte(id)}}}
}

// NewForget ends the membership of a member that is down, and says which members open its shards, empty. It
// returns the error with which the entry would be refused.
func (s *State) NewRemove(id string, keys []KeyCount, at int64) (*Entry, error) {
	m := s.ByID(id)
	switch {
	case m == nil:
		return nil, UnknownMember
	case m.State != topology.Down:
		return nil, NotDown
	}
	shards, members := make([]placement.Shard, len(s.shards)), s.placementMembers()
	for i := range s.shards {
		p := &s.shards[i]
		shards[i] = placement.Shard{Primary: p.Primary, Load: p.keys}
		if p.MoveTarget != 0 && p.MoveTarget != m.Number {
			shards[i].Primary = p.MoveTarget
		}
		if p.Primary == m.Number {
			shards[i].Primary = 0
		}
	}
	members = slices.DeleteFunc(members, func(p placement.Member) bool { return p.Number == m.Number })
	e := &troupev1.CatalogRemove{Id: []byte(id), At: at, Keys: encodeKeys(keys)}
	for _, move := range placement.Plan(shards, members, 0) {
		if move.From == 0 {
			e.Primaries = append(e.Primaries, &troupev1.CatalogPrimary{
				Shard: uint32(move.Shard), To: []byte(s.ByNumber(move.To).ID),
			})
		}
	}
	if len(e.Primaries) < s.ShardCount(m.Number) {
		return nil, NoEligibleMember
	}
	return &Entry{Change: &troupev1.CatalogEntry_Remove{Remove: e}}, nil
}

// placeable returns the members for placement.Plan.
func (s *State) placementMembers() []placement.Member {
	var members []placement.Member
	for i := range s.members {
		m := &s.members[i]
		p := placement.Member{Number: m.Number, Zone: m.Zone, State: m.State}
		if m.Restarting { // it hands its shards over by itself
			p.State = topology.Down
		}
		if !m.Witness {
			members = append(members, p)
		}
	}
	return members
}

// NewMoveBegin starts to move a shard that has this epoch to the member with this
// identity.
func NewMoveBegin(shard int, epoch uint64, to string) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_MoveBegin{MoveBegin: &troupev1.CatalogMoveBegin{
		Shard: uint32(shard), Epoch: epoch, To: []byte(to),
	}}}
}

// NewMoveCommit gives the shard to the move's target. That must have all its data, and nobody may serve it now.
func NewMoveCommit(shard int, move uint64) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_MoveCommit{MoveCommit: &troupev1.CatalogMoveCommit{
		Shard: uint32(shard), Move: move,
	}}}
}

// NewMoveAbort ends a move without a change of owners.
func NewMoveAbort(shard int, move uint64) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_MoveAbort{MoveAbort: &troupev1.CatalogMoveAbort{
		Shard: uint32(shard), Move: move,
	}}}
}

// NewSettings sets values of CONFIG for the whole cluster, pairs of name and value. It sets all of them or none.
func NewSettings(pairs ...string) *Entry {
	e := &troupev1.CatalogSettings{Settings: encodeSettings(pairs)}
	return &Entry{Change: &troupev1.CatalogEntry_Settings{Settings: e}}
}

func encodeSettings(pairs []string) (e []*troupev1.CatalogSetting) {
	for pair := range slices.Chunk(pairs, 2) {
		e = append(e, &troupev1.CatalogSetting{Name: []byte(pair[0]), Value: []byte(pair[1])})
	}
	return e
}

// NewScriptLoad adds a script to the library.
func NewScriptLoad(body []byte) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_ScriptLoad{ScriptLoad: &troupev1.CatalogScriptLoad{Body: body}}}
}

// NewScriptFlush empties the library.
func NewScriptFlush() *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_ScriptFlush{ScriptFlush: &troupev1.CatalogScriptFlush{}}}
}

// NewBalance stops moves that only make shards even, or lets them go on.
func NewBalance(paused bool) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_Balance{Balance: &troupev1.CatalogBalance{Paused: paused}}}
}

func encodeKeys(keys []KeyCount) (e []*troupev1.CatalogKeys) {
	for _, k := range keys {
		e = append(e, &troupev1.CatalogKeys{Shard: uint32(k.Shard), Keys: k.Keys})
	}
	return e
}
