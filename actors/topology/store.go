package topology

// StoreCondition says how many of a member's acknowledged writes survive in its store, which is its data directory. The
// values are ordered from best to worst, so max returns the worse of two conditions.
type StoreCondition uint8

// The conditions of a store.
const (
	// StoreIntact means that nothing is missing. A crash of the process leaves a store intact.
	StoreIntact StoreCondition = iota
	// StoreLostTail means that the machine rebooted while the store may have had acknowledged writes that were not
	// synced. Only the newest writes can be missing.
	StoreLostTail
	// StoreDamaged means that any write can be missing, because the store has been repaired, is an older copy or is
	// gone.
	StoreDamaged
)

// String returns the name of the condition in logs and in JSON.
func (c StoreCondition) String() string {
	return [...]string{"intact", "lost_tail", "damaged"}[c]
}
