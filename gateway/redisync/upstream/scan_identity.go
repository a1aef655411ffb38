package upstream

import (
	"errors"
	"fmt"
	"sync"
)

// A server that has restarted may be empty, and copying from it would then destroy the only copy of its data. An import
// without PSYNC therefore continues only with servers that are known to have kept the data that it has seen.

var (
	errNotMaster = errors.New("without PSYNC, import from the master, which managed services call the primary " +
		"endpoint")
)

// masterIdentity identifies the server that last had the data of one master. It outlives attempts.
type masterIdentity struct {
	mu            sync.Mutex
	runID         string // identifies the process; empty before the first connection
	stream        string // its replication ID
	previousRunID string // the process that it has replaced in a failover
}

// assignIdentities gives each scanner the identity that its master had in the previous attempt, if it was one then.
func (a *attempt) assignIdentities() {
	identities := map[string]*masterIdentity{}
	for i, l := range a.links {
		id := ""
		if a.layout != nil {
			id = a.layout.masters[i].id
		}
		identities[id] = a.job.identities[id]
		if identities[id] == nil {
			identities[id] = &masterIdentity{}
		}
		l.scanner.identity = identities[id]
	}
	a.job.identities = identities
}

// checkMaster is checkIdentity for the server at the other end of conn.
func (s *scanner) checkMaster(conn *checkConn) error {
	info, err := conn.doOne(request{"INFO"})
	if err != nil {
		return err
	}
	return s.checkIdentity(parseInfo(string(info.Text)))
}

// checkIdentity returns an error unless a reply to INFO comes from a master that has the data of the earlier replies.
// That is the same process, or one that continues its replication stream, such as a promoted replica.
func (s *scanner) checkIdentity(info map[string]string) error {
	known, runID, stream := s.identity, info["run_id"], info["master_replid"]
	known.mu.Lock()
	defer known.mu.Unlock()
	switch {
	case info["role"] != "master":
		return fmt.Errorf("%s has the role %.20q and may lack the latest writes; %w", s.addr, info["role"],
			errNotMaster)
	case known.runID == "" || runID == known.runID:
	case stream == known.stream || info["master_replid2"] == known.stream:
		known.previousRunID = known.runID
	case runID == known.previousRunID:
		return fmt.Errorf("a connection to %s leads to the master that a failover has replaced", s.addr)
	default:
		return fatalError{fmt.Errorf("%s has restarted or been replaced, and may have lost keys. The cluster keeps "+
			"its copy of them, which importing again would replace", s.addr)}
	}
	known.runID, known.stream = runID, stream
	s.id.Store(stream)
	return nil
}
