package config

import (
	"encoding/json"
	"math"
	"strings"
	"time"

	"github.com/troupedb/troupe/gateway/redisync"
)

// These internal settings distribute the source and state of an import to all nodes.
const (
	Upstream = "master" // a redisync.Upstream as JSON, or empty
	// UpstreamState holds the import's ID, a redisync.UpstreamState and a nonce, separated by spaces. It is a separate
	// setting so that a delayed state update cannot restore an import that has been stopped.
	UpstreamState = "master-state"
)

func (s *Store) replication() redisync.Replication {
	seconds := func(name string) time.Duration {
		return time.Duration(min(s.number(name), math.MaxInt32)) * time.Second
	}
	return redisync.Replication{
		MinReplicas: s.minReplicas(), Upstream: s.upstream(), MasterUser: s.text("masteruser"),
		MasterAuth: s.text("masterauth"),
		PingPeriod: seconds("repl-ping-replica-period"), Timeout: seconds("repl-timeout"),
		BacklogTTL: seconds("repl-backlog-ttl"),
		ReadOnly:   s.enabled("replica-read-only"), ServeStale: s.enabled("replica-serve-stale-data"),
	}
}

func (s *Store) upstream() *redisync.Upstream {
	upstream := &redisync.Upstream{State: redisync.UpstreamDown}
	if json.Unmarshal([]byte(s.text(Upstream)), upstream) != nil {
		return nil
	}
	if state := strings.Fields(s.text(UpstreamState)); len(state) > 1 && state[0] == upstream.ID {
		upstream.State = redisync.UpstreamState(state[1])
	}
	return upstream
}
