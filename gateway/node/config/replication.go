package config

import (
	"math"
	"time"

	"github.com/troupedb/troupe/gateway/node/admission"
)

// SetUpstream sets the cluster's import or standby, or clears it if u is nil. It is not a setting, but overrides those
// of expiry and eviction, so the subscribers receive a new Snapshot. superseded is the value of
// admission.Replication.Superseded.
func (s *Store) SetUpstream(u *admission.Upstream, superseded bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.upstream, s.superseded = u, superseded
	s.apply(s.values)
}

func (s *Store) replication() admission.Replication {
	seconds := func(name string) time.Duration {
		return time.Duration(min(s.number(name), math.MaxInt32)) * time.Second
	}
	return admission.Replication{
		MinReplicas: s.minReplicas(), Upstream: s.upstream, MasterUser: s.text("masteruser"),
		MasterAuth: s.text("masterauth"), Superseded: s.superseded,
		PingPeriod: seconds("repl-ping-replica-period"), Timeout: seconds("repl-timeout"),
		BacklogTTL: seconds("repl-backlog-ttl"),
		ReadOnly:   s.enabled("replica-read-only") || s.upstream.IsStandby(),
		ServeStale: s.enabled("replica-serve-stale-data"),
	}
}
