package topology

// OriginKind says how a shard's primary obtained the data with which the shard's current epoch began.
type OriginKind uint8

// The kinds of origin. Their values are stored in snapshots of the catalog.
const (
	// OriginEmpty means that the shard began the epoch without data, because it is new or has lost its data.
	OriginEmpty OriginKind = iota
	// OriginRetained means that the primary continues with its own data from an earlier epoch. That is the case after
	// a restart or a rollback, and for the parent of a split.
	OriginRetained
	// OriginMoved means that the primary imported the data in a move. The child of a split arrives in the same way.
	OriginMoved
	// OriginSwitchedOver means that the previous primary handed the shard to a replica. It may still be running.
	OriginSwitchedOver
	// OriginFailedOver means that the previous primary's incarnation has ended, and a replica that was in sync has been
	// promoted. It also describes a switchover whose target restarted before it opened the shard.
	OriginFailedOver
	// OriginStaleReplica means that the previous primary's incarnation has ended, and a stale replica has been promoted
	// as a last resort. That replica may lack recent writes, or the whole shard.
	OriginStaleReplica
)

// Origin describes how a shard's current epoch began. All fields but Kind are zero unless it began with a promotion.
// A promotion keeps its origin if the new primary is failed over before it may open the shard (see
// Assignment.Unlinked), because the next primary starts from the same data.
type Origin struct {
	Kind OriginKind
	// From is the previous primary's incarnation. The new primary already holds the data, because it replicated that
	// incarnation's log.
	From IncarnationID
	// Base is where the epoch before Assignment.SinceEpoch ended, if it ended with a switchover. It outlasts a
	// failover, because the switchover's target may have failed before it opened the shard.
	Base Base
	// Cut is the position at which a failover cut the log of From. The primary and the inherited replicas apply that
	// log up to Cut and discard the rest. If a failover leaves Cut at 0, as a promotion of last resort does, the
	// primary applies everything that it has and no other copy survives.
	Cut uint64
}

// Base identifies a shard's data by the point in a primary's log at which the data is consistent. A new primary starts
// from a base instead of copying the shard. The zero value identifies no data.
type Base struct {
	Log      IncarnationID
	Position uint64
}

// IsPromotion reports whether a replica became the primary, by switchover or by failover.
func (o Origin) IsPromotion() bool { return o.Kind == OriginSwitchedOver || o.IsFailover() }

// IsFailover reports whether a replica, in sync or stale, took the place of an incarnation that has ended.
func (o Origin) IsFailover() bool { return o.Kind == OriginFailedOver || o.Kind == OriginStaleReplica }

// HasValidOrigin reports whether the origin has only the fields that its kind allows, and agrees with SinceEpoch and
// SourceMoveID.
func (a *Assignment) HasValidOrigin() bool {
	o, newData := a.Origin, a.SinceEpoch == a.Epoch
	if !o.IsPromotion() && o != (Origin{Kind: o.Kind}) {
		return false
	}
	switch o.Kind {
	case OriginEmpty:
		return newData && a.SourceMoveID == 0
	case OriginRetained:
		return !newData
	case OriginMoved:
		return newData && a.SourceMoveID != 0
	case OriginSwitchedOver:
		return o.From != 0 && o.Base.Log == o.From && o.Cut == 0
	case OriginFailedOver, OriginStaleReplica:
		return !newData && o.From != 0
	}
	return false
}
