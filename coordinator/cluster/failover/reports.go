package failover

import (
	"fmt"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/actors/topology"
)

// Report holds the log positions of a sealed replica.
type Report struct {
	Replica   topology.IncarnationID
	Stored    uint64 // the end of the last frame that the replica has stored
	Committed uint64 // the highest commit position that the replica has learned
}

// Reports holds the reports for one version of a log, at most one from each replica.
type Reports []Report

// Reporters returns the replicas that have reported.
func (rs Reports) Reporters() (replicas []topology.IncarnationID) {
	for _, r := range rs {
		replicas = append(replicas, r.Replica)
	}
	return replicas
}

// Cut returns the lowest stored position, or 0 if there are no reports.
func (rs Reports) Cut() (cut uint64) {
	for i, r := range rs {
		if i == 0 || r.Stored < cut {
			cut = r.Stored
		}
	}
	return cut
}

// AssertCut checks invariant I1 if the build has the invariants tag: the cut is at or above every reported commit
// position, and at or below every stored position.
//
// Call it only once the catalog has accepted the reports. Until then their version may be obsolete, in which case the
// primary may have dropped one reporter and committed more records with another. See replication.md, invariant I1.
func (rs Reports) AssertCut(cut uint64) {
	if !invariants.Enabled {
		return
	}
	for _, r := range rs {
		if cut < r.Committed || cut > r.Stored {
			panic(fmt.Sprintf("failover: invariant I1 is violated: cut at %d after the reports %+v", cut, rs))
		}
	}
}
