package catalog

import (
	"slices"

	"github.com/troupedb/troupe/actors/clusterversion"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// Entry is an entry in the catalog's Raft log. A proposer that waits for the result sets Request to a unique number.
// Timestamps are in Unix milliseconds.
type Entry = troupev1.CatalogEntry

// KeyCount is the number of keys in a shard, as last reported by its primary.
type KeyCount struct {
	Shard int
	Keys  int64
}

// NewBootstrap returns an entry that creates a cluster with m as its first member. m.Number is ignored. settings holds
// the initial cluster-wide settings as name-value pairs.
func NewBootstrap(id, name string, slots *topology.Slots, m Member, at int64, settings ...string) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_Bootstrap{Bootstrap: &troupev1.CatalogBootstrap{
		ClusterId: []byte(id), Cluster: []byte(name), FirstSlots: slots.Firsts(), Member: m.encodeSelf(), At: at,
		Settings: encodeSettings(settings), KeyPatterns: []byte(slots.KeyPatterns().Encode()),
	}}}
}

// encodeSelf returns the description that m submits when it bootstraps or joins a cluster.
func (m *Member) encodeSelf() *troupev1.CatalogMember {
	e := m.encode()
	e.MinClusterVersion, e.MaxClusterVersion = clusterversion.Oldest, clusterversion.Newest()
	return e
}

// NewLead returns the entry that records the start of a leader's term.
func NewLead(term uint64) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_Lead{Lead: &troupev1.CatalogLead{Term: term}}}
}

// NewJoin returns an entry that adds m to the cluster, or readmits it. The catalog assigns the member's number and
// state. keys holds the last key counts of m's previous incarnation, which are used to report any data loss.
func NewJoin(m Member, keys []KeyCount, at int64) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_Join{Join: &troupev1.CatalogJoin{
		Member: m.encodeSelf(), At: at, Keys: encodeKeys(keys),
	}}}
}

// AddStoredShards adds the shards that are on the member's disk to a join entry. Each shard may appear at most once.
func AddStoredShards(join *Entry, stored []topology.StoredShard) {
	join.GetJoin().StoredShards = append(join.GetJoin().StoredShards, encodeStoredShards(stored)...)
}

func encodeStoredShards(stored []topology.StoredShard) (e []*troupev1.CatalogStoredShard) {
	for _, sh := range stored {
		e = append(e, &troupev1.CatalogStoredShard{
			Shard: uint32(sh.Shard), Epoch: sh.Epoch, Move: sh.MoveID, Position: sh.Position,
		})
	}
	return e
}

// NewDown returns an entry that marks m down because its lease has expired.
func NewDown(m *Member, term uint64, keys []KeyCount, at int64) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_Down{Down: &troupev1.CatalogDown{
		Id: []byte(m.ID), Incarnation: m.Incarnation, Term: term, At: at, LivenessEpoch: m.livenessEpoch,
		Keys: encodeKeys(keys),
	}}}
}

// NewUp returns an entry that marks m up because it is sending heartbeats again.
func NewUp(m *Member, term uint64, at int64) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_Up{Up: &troupev1.CatalogUp{
		Id: []byte(m.ID), Incarnation: m.Incarnation, Term: term, At: at, LivenessEpoch: m.livenessEpoch,
	}}}
}

// NewLeaving returns an entry that starts draining the member with the given ID, so that its shards move to other
// members.
func NewLeaving(id string, at int64) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_Leaving{Leaving: &troupev1.CatalogLeaving{Id: []byte(id), At: at}}}
}

// NewStay returns an entry that cancels NewLeaving.
func NewStay(id string, at int64) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_Stay{Stay: &troupev1.CatalogStay{Id: []byte(id), At: at}}}
}

// NewLeft returns an entry that removes a leaving member once it has no shards.
func NewLeft(id string) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_Left{Left: &troupev1.CatalogLeft{Id: []byte(id)}}}
}

// NewRemove returns an entry that removes a down member. It also chooses new primaries for the member's shards, which
// restart empty unless the leader first fails them over to a replica (see Prerequisite). If the entry would be refused,
// NewRemove returns that Refusal instead.
func (s *State) NewRemove(id string, keys []KeyCount, at int64) (*Entry, error) {
	m := s.ByID(id)
	switch {
	case m == nil:
		return nil, UnknownMember
	case m.State != topology.Down:
		return nil, NotDown
	}
	c := s.placementCluster(nil)
	c.Members = slices.DeleteFunc(c.Members, func(p placement.Member) bool { return p.Number == m.Number })
	for i := range c.Shards {
		sh := &c.Shards[i]
		sh.Pinned = s.shards[i].Primary != m.Number
		if !sh.Pinned {
			sh.Primary, sh.Source = m.Number, 0
		}
	}
	e := &troupev1.CatalogRemove{Id: []byte(id), At: at, Keys: encodeKeys(keys)}
	for _, move := range slices.Concat(c.Repair()...) {
		e.Primaries = append(e.Primaries,
			&troupev1.CatalogPrimary{Shard: uint32(move.Shard), To: []byte(s.ByNumber(move.To).ID)})
	}
	if len(e.Primaries) < s.ShardCount(m.Number) {
		return nil, NoEligibleMember
	}
	return &Entry{Change: &troupev1.CatalogEntry_Remove{Remove: e}}, nil
}

// NewMoveBegin returns an entry that starts moving a shard to the member targetID, provided that the shard is still at
// the given epoch. The given members become its replicas there.
func NewMoveBegin(shard int, epoch uint64, targetID string, replicas ...topology.MemberNumber) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_MoveBegin{MoveBegin: &troupev1.CatalogMoveBegin{
		Shard: uint32(shard), Epoch: epoch, To: []byte(targetID),
		Replicas: encodeMemberSet(topology.NewMemberSet(replicas...)),
	}}}
}

// NewMoveCommit returns an entry that makes the move's target the shard's primary. The target must hold all of the
// data, and no node may be serving the shard. If the move is a split, the target becomes the primary of the new shard.
func NewMoveCommit(shard int, move uint64) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_MoveCommit{MoveCommit: &troupev1.CatalogMoveCommit{
		Shard: uint32(shard), Move: move,
	}}}
}

// NewMoveAbort returns an entry that cancels a move and leaves the primary unchanged.
func NewMoveAbort(shard int, move uint64) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_MoveAbort{MoveAbort: &troupev1.CatalogMoveAbort{
		Shard: uint32(shard), Move: move,
	}}}
}

// NewSettings returns an entry that atomically changes cluster-wide CONFIG settings, given as name-value pairs.
func NewSettings(pairs ...string) *Entry {
	e := &troupev1.CatalogSettings{Settings: encodeSettings(pairs)}
	return &Entry{Change: &troupev1.CatalogEntry_Settings{Settings: e}}
}

// NewSettingsRemoval returns an entry that removes the cluster's values of the named settings.
func NewSettingsRemoval(names ...string) *Entry {
	e := &troupev1.CatalogSettings{}
	for _, name := range names {
		e.Removed = append(e.Removed, []byte(name))
	}
	return &Entry{Change: &troupev1.CatalogEntry_Settings{Settings: e}}
}

func encodeSettings(pairs []string) (e []*troupev1.CatalogSetting) {
	for pair := range slices.Chunk(pairs, 2) {
		e = append(e, &troupev1.CatalogSetting{Name: []byte(pair[0]), Value: []byte(pair[1])})
	}
	return e
}

// NewScriptLoad returns an entry that adds a script to the script cache.
func NewScriptLoad(body []byte) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_ScriptLoad{ScriptLoad: &troupev1.CatalogScriptLoad{Body: body}}}
}

// NewScriptFlush returns an entry that empties the script cache.
func NewScriptFlush() *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_ScriptFlush{ScriptFlush: &troupev1.CatalogScriptFlush{}}}
}

// NewBalance returns an entry that pauses or resumes balancing moves. Draining is not affected.
func NewBalance(paused bool) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_Balance{Balance: &troupev1.CatalogBalance{Paused: paused}}}
}

func encodeKeys(keys []KeyCount) (e []*troupev1.CatalogKeys) {
	for _, k := range keys {
		e = append(e, &troupev1.CatalogKeys{Shard: uint32(k.Shard), Keys: k.Keys})
	}
	return e
}
