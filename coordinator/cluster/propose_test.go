package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/actors/system"
	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

// TestNonMemberProposesOnlyItsOwnJoin verifies that a non-member with the cluster secret can propose nothing but its
// own join, whether it contacts the leader or a member that would forward the request.
func TestNonMemberProposesOnlyItsOwnJoin(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := newGroup(t)
	g.bootstrap()
	g.start(g.joiner())
	g.waitOneCluster(2)
	logger := slog.New(slog.DiscardHandler)
	outsider, err := transport.Start(system.New(logger), transport.Config{
		Network: network.OS{},
		Bind:    "127.0.0.1", Logger: logger, ClusterID: g.nodes[0].net.clusterID, Epoch: func() uint64 { return 0 },
		Self: func() (string, uint64) { return strings.Repeat("e", 40), 1 },
	})
	if err != nil {
		t.Fatal(err)
	}
	defer outsider.Stop()
	other := g.nodes[1].net.selfMember()
	other.ID, other.Name, other.RaftID = strings.Repeat("f", 40), "somebody-else", other.RaftID+1
	for name, entry := range map[string]*catalog.Entry{
		"settings":            catalog.NewSettings("requirepass", "stolen"),
		"another node's join": catalog.NewJoin(other, nil, 1),
	} {
		for _, n := range g.nodes {
			for _, kind := range []transport.Kind{kindJoin, kindPropose, kindLeaderPropose} {
				addr := fmt.Sprint("127.0.0.1:", n.opts.ActorPort)
				reply, err := outsider.Request(testContext(t), addr, kind, entry.Encode())
				if errors.Is(err, transport.ErrUnreachable) || errors.Is(err, context.DeadlineExceeded) {
					t.Fatal(err)
				}
				if result, parseErr := parseResult(reply); err == nil && parseErr == nil && result.Err() == nil {
					t.Errorf("%s, kind %#x, at %s: accepted", name, kind, n.opts.Name)
				}
			}
		}
	}
	leader := g.nodes[0]
	if settings := (PendingNode{leader.Cluster}).Settings(); slices.Contains(settings, "stolen") ||
		len(leader.Topology().Members) != 2 {
		t.Errorf("the catalog has changed: settings %q, members %v", settings, leader.Topology().Members)
	}
}

// TestNoLeaderCrossesTheNetwork verifies that a joining node can recognize catalog.ErrNoLeader in another node's
// response.
func TestNoLeaderCrossesTheNetwork(t *testing.T) {
	p := &proposer{raft: &raftGroup{}}
	reply, err := p.handlePropose(t.Context(), transport.From{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := parseResult(reply); !errors.Is(err, catalog.ErrNoLeader) {
		t.Errorf("got error %v, want %v", err, catalog.ErrNoLeader)
	}
}
