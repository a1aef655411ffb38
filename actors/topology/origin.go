package topology

// OriginKind says how a shard's primary obtained the data with which the shard's current epoch began.
type OriginKind uint8

// The kinds of origin.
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
type Origin struct {
	Kind OriginKind
	// From is the previous primary's incarnation. The new primary already holds the data, because it replicated that
	// incarnation's log.
	From IncarnationID
	// Base is where the epoch before Assignment.SinceEpoch ended, if it ended with a switchover. It outlasts a
	// failover, because the switchover's target may have failed before it opened the shard.
	Base Base
	// Cut is the position at which a failover cut the log of From. The primary and the surviving replicas apply that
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

// Origin returns how the shard's current epoch began.
func (a *Assignment) Origin() Origin {
	o := Origin{From: a.PromotedFrom, Base: a.Base, Cut: a.Cut}
	switch promoted := a.PromotedFrom != 0; {
	case promoted && a.SinceEpoch == a.Epoch:
		o.Kind = OriginSwitchedOver
	case promoted && a.StaleEpoch == a.Epoch:
		o.Kind = OriginStaleReplica
	case promoted:
		o.Kind = OriginFailedOver
	case a.SinceEpoch != 0 && a.SinceEpoch < a.Epoch: // SinceEpoch is 0 in a topology that has no catalog.
		o.Kind = OriginRetained
	case a.SourceMoveID != 0:
		o.Kind = OriginMoved
	default:
		o.Kind = OriginEmpty
	}
	return o
}
