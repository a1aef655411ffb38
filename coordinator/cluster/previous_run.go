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

// This member's last process may still run, cut off from the others, and serve until its lease ends. So the
// catalog accepts the new one only when the old one is down, or has certainly ended.

// processFile names the last process that had the lock on the node's directory.
const processFile = "incarnation.json"

type incarnationRecord struct {
	Incarnation uint64 `json:"incarnation"`
	Boot        string `json:"boot"` // of the machine: after another one the lock proves nothing
}

// begin records that this process has the directory. It returns the incarnation of the process that had it
// before if that has certainly ended, else 0.
func (h *nodeDir) recordIncarnation(incarnation uint64) (ended uint64, err error) {
	if h.dir == "" {
		return 0, nil
	}
	name := filepath.Join(h.dir, processFile)
	current, previous := incarnationRecord{incarnation, clock.BootID()}, incarnationRecord{}
	if b, err := os.ReadFile(name); err == nil && json.Unmarshal(b, &previous) == nil && previous.Boot == current.Boot && current.Boot != "" {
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
		return 0, fmt.Errorf("--dir %s: %w", h.dir, err)
	}
	return ended, nil
}

// before is what a node knows of its member's last process.
type previousRun struct {
	ended          uint64    // its incarnation, if it has certainly ended
	exclusiveSince time.Time // when this process had the lock or the port, which only one can have
	// brought: its shards begin with data that it had saved elsewhere than on a Disk.
	restoredData bool
	tenure       catalog.LeaderTenure
}

// lastEnded returns the incarnation of this member's last process if that has certainly ended, or can have no
// lease any more, as this node has led for so long that no other could have renewed it. Else it returns 0.
func (c *Cluster) endedIncarnation() uint64 {
	st := c.raft().Status()
	m, ok := c.store.selfMember()
	b := &c.previous
	switch {
	case !ok || !st.IsLeader || b.ended == m.Incarnation:
		return b.ended
	case isSoleVoter(&st):
		return m.Incarnation
	case !b.tenure.OutlastsLeases(st.Term, c.now()):
		return 0
	}
	return m.Incarnation
}
