package commands

import (
	"strings"
	"time"

	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard"
)

// OwnInfo returns all fields of INFO about what this node has itself: as at its port of a Redis Cluster. It asks no other
// node, and shards that are busy for long are left out.
func LocalInfo(srv *session.Server) map[string]string {
	w := infoReport{srv: srv, port: &srv.Ports.ClusterMode, log: srv.Env.Log, out: make([]byte, 0, typicalInfoBytes)}
	d := srv.Env.Topology.Load()
	for i, h := range srv.Env.Shards {
		if d.IsLocal(i) && lockShard(h) {
			w.nodeStats.AddEngine(h.Engine)
			h.Mailbox.Unlock()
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

// shardWait is how long OwnInfo waits for a busy shard.
const shardLockTimeout = 500 * time.Millisecond

// acquire takes the ownership of a shard, if that is possible within shardWait.
func lockShard(h *shard.Handle) bool {
	for end := time.Now().Add(shardLockTimeout); !h.Mailbox.TryLockSpin(); time.Sleep(100 * time.Microsecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}
