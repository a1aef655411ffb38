package info

import (
	"strings"
	"time"

	"github.com/troupedb/troupe/shard"
)

// LocalFields returns all INFO fields for this node alone, as reported on its cluster-mode port. It does not query
// other nodes, and it omits shards that stay busy for longer than shardLockTimeout.
func (rp *Reporter) LocalFields() map[string]string {
	srv := rp.Server
	w := infoReport{
		node: rp, srv: srv, port: &srv.Ports.ClusterModePort, log: srv.Log, out: make([]byte, 0, typicalInfoBytes),
	}
	topo := srv.Topology.Load()
	for i, h := range srv.Shards.All() {
		if topo.IsLocal(i) && tryLockShard(h) {
			h.View().AddStatsTo(&w.nodeStats)
			h.Unlock()
		}
	}
	w.clusterStats, w.portStats = w.nodeStats, w.nodeStats
	w.writeSections(wantedSections([][]byte{nil, []byte("all")}))
	fields := map[string]string{}
	for line := range strings.SplitSeq(string(w.out), "\r\n") {
		if name, value, ok := strings.Cut(line, ":"); ok && !strings.HasPrefix(line, "#") {
			fields[name] = value
		}
	}
	return fields
}

// shardLockTimeout is how long LocalFields waits for a busy shard.
const shardLockTimeout = 500 * time.Millisecond

// tryLockShard tries to lock a shard's mailbox for up to shardLockTimeout, and reports whether it succeeded.
func tryLockShard(h *shard.Handle) bool {
	for end := time.Now().Add(shardLockTimeout); !h.TryLockSpin(); time.Sleep(100 * time.Microsecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}
