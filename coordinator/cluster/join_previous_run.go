package cluster

import (
	"encoding/json"
	"fmt"

	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

// A member's previous incarnation may still be running behind a network partition, and may serve until its lease
// expires. The catalog therefore admits a new incarnation only when its predecessor is marked down or is known to have
// ended.

// incarnationFile records the last incarnation that held the lock on the node's directory.
const incarnationFile = "incarnation.json"

type incarnationRecord struct {
	Incarnation uint64 `json:"incarnation"`
	// Boot is the machine's boot ID. Acquiring the directory lock proves that the recorded incarnation has ended only
	// if the boot ID is unchanged.
	Boot string `json:"boot"`
}

// recordIncarnation records that this incarnation holds the directory lock. It returns the previous holder if that
// incarnation is known to have ended, and 0 otherwise.
func (nd *nodeDir) recordIncarnation(incarnation uint64, bootID string) (ended uint64, err error) {
	if nd.dir == "" {
		return 0, nil
	}
	current, previous := incarnationRecord{incarnation, bootID}, incarnationRecord{}
	if b, err := nd.files.ReadFile(incarnationFile); err == nil && json.Unmarshal(b, &previous) == nil &&
		previous.Boot == current.Boot && current.Boot != "" {
		ended = previous.Incarnation
	}
	b, err := json.Marshal(current)
	if err == nil {
		err = nd.writeUnsynced(incarnationFile, b)
	}
	if err != nil {
		return 0, fmt.Errorf("--dir %s: %w", nd.dir, err)
	}
	return ended, nil
}

// previousRun is what a node knows about its member's previous incarnation.
type previousRun struct {
	ended          uint64 // the previous incarnation, if it is known to have ended
	exclusiveSince int64  // when this process acquired the directory lock and the control port; see leaseNow
	tenure         catalog.LeaderTenure
}

// endedIncarnation returns this member's previous incarnation if that incarnation can no longer be serving, and 0
// otherwise. Either its process is known to have ended, or this node has been the leader for so long that all earlier
// leases have expired.
func (j *joiner) endedIncarnation() uint64 {
	st := j.raft.status()
	m, ok := j.store.selfMember()
	prev := &j.previous
	switch {
	case !ok || !st.IsLeader || prev.ended == m.Incarnation:
		return prev.ended
	case st.Conf.IsSoleVoter(st.ID):
		return m.Incarnation
	case !prev.tenure.OutlastsLeases(st.Term, j.opts.leaseNow()):
		return 0
	}
	return m.Incarnation
}
