package cluster

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"

	"github.com/troupedb/troupe/actors/membership"
	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// logPosition is the end of a node's catalog log: the number of recoveries, and the term and index of the last entry.
// Positions are ordered lexicographically. The zero value means that the node has no catalog.
type logPosition [3]uint64

// logSurvey describes the catalog logs of the other running nodes.
type logSurvey struct {
	// newest is the node with the most up-to-date log, or nil if that is the local node. That log contains every
	// committed entry that any survivor has.
	newest         *membership.Member
	withoutCatalog []string // names of the nodes that have no catalog
	err            error    // not nil if a running node has not responded
}

// surveyLogs asks the cluster's running nodes for their log positions. It finds them through gossip, because the local
// catalog may be outdated or lost.
func (rc *recoverer) surveyLogs(ctx context.Context) (survey logSurvey) {
	origin := rc.net.gossip.Self().ClusterID
	nodes := slices.DeleteFunc(slices.Clone(rc.net.gossip.Members()), func(m membership.Member) bool {
		return m.Status != membership.Alive || m.ID == rc.self.id.ID || m.ClusterID == "" || m.ClusterID != origin
	})
	positions, errs := make([]logPosition, len(nodes)), make([]error, len(nodes))
	var requests sync.WaitGroup
	for i := range nodes {
		requests.Go(func() { positions[i], errs[i] = rc.requestLogPosition(ctx, &nodes[i]) })
	}
	requests.Wait()
	best := rc.logPosition()
	for i, position := range positions {
		switch {
		case errs[i] != nil:
			survey.err = fmt.Errorf("node %s is up but did not report its log position (%w): try again, or stop that "+
				"node to recover without it", nodes[i].Name, errs[i])
		case position == logPosition{}:
			survey.withoutCatalog = append(survey.withoutCatalog, nodes[i].Name)
		case slices.Compare(position[:], best[:]) > 0:
			best, survey.newest = position, &nodes[i]
		}
	}
	// A node that counts as missing, because it has restarted without its data, is not a survivor.
	rc.store.read(func(s *catalog.State) {
		survey.withoutCatalog = slices.DeleteFunc(survey.withoutCatalog, func(name string) bool {
			m := s.ByName(name)
			return m == nil || !rc.net.isPresent(m)
		})
	})
	return survey
}

func (rc *recoverer) requestLogPosition(ctx context.Context, node *membership.Member) (logPosition, error) {
	b, err := rc.net.transport.Request(ctx, controlAddr(node), kindCheckLog, nil)
	if err != nil {
		return logPosition{}, err
	}
	var m troupev1.LogPositionResponse
	err = troupev1.Decode(b, &m)
	return logPosition{m.Recoveries, m.Term, m.Index}, err
}

// handleCheckLog responds to a query from requestLogPosition.
func (rc *recoverer) handleCheckLog(context.Context, transport.From, []byte) ([]byte, error) {
	p := rc.logPosition()
	return troupev1.Encode(&troupev1.LogPositionResponse{Recoveries: p[0], Term: p[1], Index: p[2]}), nil
}

// logPosition returns the position of the local log.
func (rc *recoverer) logPosition() logPosition {
	origin, recovery := rc.store.origin()
	if origin == "" {
		return logPosition{}
	}
	st := rc.raft.status()
	return logPosition{uint64(recovery.Count), st.LastTerm, st.Last}
}

// controlAddr returns the control address that a node advertises through gossip.
func controlAddr(node *membership.Member) string {
	return net.JoinHostPort(node.Addr, strconv.Itoa(node.ActorPort))
}
