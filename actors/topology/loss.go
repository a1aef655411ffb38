package topology

// LossKind describes how data was lost.
type LossKind uint8

// Kinds of data loss.
const (
	// LossEmptied means that shards restarted empty, because no replica of their data remained.
	LossEmptied LossKind = iota
	// LossStaleReplica means that a replica outside the in-sync set was promoted, because the primary's data was gone.
	// Writes made after the replica left that set are lost.
	LossStaleReplica
	// LossPowerFailure means that a machine restarted before its last writes were durable, and no replica had them.
	LossPowerFailure
	// LossStaleRecovery means that the cluster was recovered after a loss of quorum. The missing members may have
	// continued without the survivors.
	LossStaleRecovery
	// LossDamagedStore means that shards reopened from a data directory that has been repaired or is an older copy.
	LossDamagedStore
	// LossKinds is the number of kinds.
	LossKinds
)

// String returns the name of the kind in logs and in JSON.
func (k LossKind) String() string {
	return [...]string{"emptied", "stale_replica", "power_failure", "stale_recovery", "damaged_store"}[k]
}

// Loss records that committed writes were lost, or may have been. The catalog keeps the record until an operator
// acknowledges it.
type Loss struct {
	ID     uint64 // numbered from 1
	Kind   LossKind
	At     int64  // Unix milliseconds
	Node   string // name of the node that held the data, or "" if the whole cluster was affected
	Shards int
	// Keys is the last reported key count of the emptied shards, and may be out of date. It is 0 unless Kind is
	// LossEmptied.
	Keys int64
}
