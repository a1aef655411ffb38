package settings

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
	Master = "master" // a session.Master as JSON, or empty
	// MasterState is the master's ID, a session.MasterState and a nonce, with spaces. It is a setting of its own, so that late news of a link
	// cannot bring back a master that was given up.
	MasterState = "master-state"
)

func (s *Store) replication() session.Replication {
	seconds := func(name string) time.Duration {
		return time.Duration(min(s.number(name), math.MaxInt32)) * time.Second
	}
	return session.Replication{
		MinReplicas: s.minReplicas(), Master: s.master(), MasterUser: s.text("masteruser"), MasterAuth: s.text("masterauth"),
		Ping: seconds("repl-ping-replica-period"), Timeout: seconds("repl-timeout"), Linger: seconds("repl-backlog-ttl"),
		ReadOnly: s.on("replica-read-only"), ServeStale: s.on("replica-serve-stale-data"),
	}
}

func (s *Store) master() *session.Master {
	m := &session.Master{State: session.MasterDown}
	if json.Unmarshal([]byte(s.text(Master)), m) != nil {
		return nil
	}
	if state := strings.Fields(s.text(MasterState)); len(state) > 1 && state[0] == m.ID {
		m.State = session.MasterState(state[1])
	}
	return m
}

// shown returns a value as CONFIG GET shows it.
func (s *Store) shown(p *parameter) string {
	if p.name == "replicaof" {
		if m := s.master(); m != nil {
			return m.Host + " " + strconv.Itoa(m.Port)
		}
	}
	return s.values[p].text
}
