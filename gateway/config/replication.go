package config

import (
	"encoding/json"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/gateway/session"
)

// Names of the settings by which nodes tell each other what the cluster follows.
const (
	Upstream = "master" // a session.Master as JSON, or empty
	// MasterState is the master's ID, a session.MasterState and a nonce, with spaces. It is a setting of its own, so that late news of a link
	// cannot bring back a master that was given up.
	UpstreamState = "master-state"
)

func (s *Store) replication() session.Replication {
	seconds := func(name string) time.Duration {
		return time.Duration(min(s.number(name), math.MaxInt32)) * time.Second
	}
	return session.Replication{
		MinReplicas: s.minReplicas(), Upstream: s.upstream(), MasterUser: s.text("masteruser"), MasterAuth: s.text("masterauth"),
		PingPeriod: seconds("repl-ping-replica-period"), Timeout: seconds("repl-timeout"), BacklogTTL: seconds("repl-backlog-ttl"),
		ReadOnly: s.enabled("replica-read-only"), ServeStale: s.enabled("replica-serve-stale-data"),
	}
}

func (s *Store) upstream() *session.Upstream {
	m := &session.Upstream{State: session.UpstreamDown}
	if json.Unmarshal([]byte(s.text(Upstream)), m) != nil {
		return nil
	}
	if state := strings.Fields(s.text(UpstreamState)); len(state) > 1 && state[0] == m.ID {
		m.State = session.UpstreamState(state[1])
	}
	return m
}

// shown returns a value as CONFIG GET shows it.
func (s *Store) displayValue(p *parameter) string {
	if p.name == "replicaof" {
		if m := s.upstream(); m != nil {
			return m.Host + " " + strconv.Itoa(m.Port)
		}
	}
	return s.values[p].text
}
