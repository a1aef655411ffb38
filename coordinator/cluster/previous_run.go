package cluster

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// A member's previous incarnation may still be running behind a network partition, and may serve until its lease
// expires. The catalog therefore admits a new incarnation only when the previous one is marked down or is known to have
// ended.

// incarnationFile records the last incarnation that held the lock on the node's directory.
const incarnationFile = "incarnation.json"

type incarnationRecord struct {
	Incarnation uint64 `json:"incarnation"`
	// The machine's boot ID; holding the lock proves that this incarnation has ended only within the same boot.
	Boot string `json:"boot"`
}

// recordIncarnation records that this incarnation holds the directory. It returns the incarnation that held it before
// if that one is known to have ended, and 0 otherwise.
func (nd *nodeDir) recordIncarnation(incarnation uint64) (ended uint64, err error) {
	if nd.dir == "" {
		return 0, nil
	}
	name := filepath.Join(nd.dir, incarnationFile)
	current, previous := incarnationRecord{incarnation, clock.BootID()}, incarnationRecord{}
	if b, err := os.ReadFile(name); err == nil && json.Unmarshal(b, &previous) == nil &&
		previous.Boot == current.Boot && current.Boot != "" {
		ended = previous.Incarnation
	}
	b, err := json.Marshal(current)
	if err == nil {
		err = os.WriteFile(name+".new", b, 0o600)
	}
	if err == nil {
		err = os.Rename(name+".new", name)
	}
	if err != nil {
		return 0, fmt.Errorf("--dir %s: %w", nd.dir, err)
	}
	return ended, nil
}

// previousRun is what a node knows about its member's previous incarnation.
type previousRun struct {
	ended          uint64    // the previous incarnation, if it is known to have ended
	exclusiveSince time.Time // when this process acquired the directory lock and the port, which are exclusive
	tenure         catalog.LeaderTenure
}

// endedIncarnation returns this member's previous incarnation if it is known to have ended, or if this node has been
// the leader for so long that any lease it held must have expired. Otherwise it returns 0.
func (j *joiner) endedIncarnation() uint64 {
	st := j.raft.status()
	m, ok := j.store.selfMember()
	prev := &j.previous
	switch {
	case !ok || !st.IsLeader || prev.ended == m.Incarnation:
		return prev.ended
	case isSoleVoter(&st):
		return m.Incarnation
	case !prev.tenure.OutlastsLeases(st.Term, leaseNow()):
		return 0
	}
	return m.Incarnation
}
