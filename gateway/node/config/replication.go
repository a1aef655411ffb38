package config

import (
	"encoding/json"
	"math"
	"strings"
	"time"

	"github.com/troupedb/troupe/gateway/node/admission"
)

// These internal settings distribute the source and state of an import or a standby to all nodes.
const (
	Upstream = "master" // a admission.Upstream as JSON, or empty
	// UpstreamState holds the import's ID, a admission.UpstreamState and a nonce, separated by spaces. It is a separate
	// setting so that a delayed state update cannot restore an import that has been stopped.
	UpstreamState = "master-state"
)

func (s *Store) replication() admission.Replication {
	seconds := func(name string) time.Duration {
		return time.Duration(min(s.number(name), math.MaxInt32)) * time.Second
	}
	return admission.Replication{
		MinReplicas: s.minReplicas(), Upstream: s.upstream(), MasterUser: s.text("masteruser"),
		MasterAuth: s.text("masterauth"),
		PingPeriod: seconds("repl-ping-replica-period"), Timeout: seconds("repl-timeout"),
		BacklogTTL: seconds("repl-backlog-ttl"),
		ReadOnly:   s.enabled("replica-read-only") || s.upstream().IsStandby(),
		ServeStale: s.enabled("replica-serve-stale-data"), IncompleteImport: s.incompleteImport(),
	}
}

func (s *Store) upstream() *admission.Upstream {
	upstream := &admission.Upstream{State: admission.UpstreamDown}
	if json.Unmarshal([]byte(s.text(Upstream)), upstream) != nil {
		return nil
	}
	if id, state := ParseUpstreamState(s.text(UpstreamState)); id == upstream.ID && state != "" {
		upstream.State = state
	}
	return upstream
}

func (s *Store) incompleteImport() string {
	if id, state := ParseUpstreamState(s.text(UpstreamState)); state == admission.UpstreamLoading {
		return id
	}
	return ""
}

// FormatUpstreamState returns a value for the setting UpstreamState.
func FormatUpstreamState(id string, state admission.UpstreamState, nonce string) string {
	return id + " " + string(state) + " " + nonce
}

// ParseUpstreamState parses the setting UpstreamState. Both results are empty if no state has been reported.
func ParseUpstreamState(value string) (id string, state admission.UpstreamState) {
	if fields := strings.Fields(value); len(fields) > 1 {
		return fields[0], admission.UpstreamState(fields[1])
	}
	return "", ""
}
