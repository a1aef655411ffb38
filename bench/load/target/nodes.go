package target

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Launch describes how to start each node of a cluster under test.
type Launch struct {
	// Program is the executable to run.
	Program string
	// Args holds its arguments. The placeholders {port}, {gossip-port}, {actor-port}, {peer-port} and {dir} expand to
	// the node's own values, {join} to the comma-separated gossip addresses to contact, and {nodes} to the number of
	// nodes that form the cluster, or to 0 for a node that joins later.
	Args []string
	// TLS, if not nil, adds Troupe's flags for TLS to Args.
	TLS *TLS `json:"-"`
}

// nodeStartTimeout is the time allowed, per node, for the nodes to find each other and distribute the shards.
const nodeStartTimeout = 30 * time.Second

// StartNodes starts a cluster of n nodes on free loopback ports. It attaches to the cluster once every node serves
// slots, all nodes agree on the slot map and all replicas are in sync.
func StartNodes(ctx context.Context, name string, l Launch, n int) (*Started, error) {
	ports, err := freeNodePorts(n)
	if err != nil {
		return nil, err
	}
	s := &Started{}
	for _, own := range ports {
		p, err := l.start(own, ports, n)
		if err != nil {
			return nil, errors.Join(err, s.Stop())
		}
		s.programs = append(s.programs, p)
	}
	if limit := nodeStartTimeout * time.Duration(n); n > 1 {
		if err := s.waitForAgreement(ctx, n, limit); err != nil {
			return nil, errors.Join(err, s.Stop())
		}
		if err := s.waitForStableSlots(ctx, limit); err != nil {
			return nil, errors.Join(err, s.Stop())
		}
	}
	if err := s.attach(ctx, name); err != nil {
		return nil, errors.Join(err, s.Stop())
	}
	if err := s.waitForReplicationFactor(ctx); err != nil {
		return nil, errors.Join(err, s.Stop())
	}
	return s, nil
}

// SetPlacement changes the setting placement, which is sparse at first, and waits until no shard is moving.
func (s *Started) SetPlacement(ctx context.Context, placement string) error {
	if _, err := s.Servers[0].control.do("CONFIG", "SET", "placement", placement); err != nil {
		return fmt.Errorf("setting the placement: %w", err)
	}
	return s.waitForStableSlots(ctx, nodeStartTimeout*time.Duration(len(s.programs)))
}

// waitForReplicationFactor waits until every shard has the configured number of in-sync replicas. Writes are cheaper
// until then, which would skew the results. It does nothing for a program without a replication-factor setting.
func (s *Started) waitForReplicationFactor(ctx context.Context) error {
	control := s.Servers[0].control
	setting, err := control.doValue("CONFIG", "GET", "replication-factor")
	if isErrorReply(err) || err == nil && len(setting.Elems) != 2 {
		return nil
	}
	if err != nil {
		return err
	}
	factor, err := strconv.Atoi(string(setting.Elems[1].Text))
	if err != nil {
		return fmt.Errorf("replication-factor: %w", err)
	}
	s.Replicas = min(factor, len(s.programs)) - 1
	want := strconv.Itoa(s.Replicas)
	return s.programs[0].await(ctx, nodeStartTimeout, func(context.Context) error {
		got, err := control.do("WAIT", want, "100")
		if err == nil && got != want {
			err = fmt.Errorf("%s of %s replicas are in sync", got, want)
		}
		return err
	})
}

// slotStablePeriod is how long the slot map must stay unchanged to count as final. During rebalancing, several empty
// shards move every second.
const slotStablePeriod = 2 * time.Second

// waitForStableSlots waits until all nodes have reported the same slot map for slotStablePeriod. Otherwise slot-aware
// clients would start with a map that is about to become stale.
func (s *Started) waitForStableSlots(ctx context.Context, limit time.Duration) error {
	var last *SlotMap
	var since time.Time
	return s.programs[0].await(ctx, limit, func(ctx context.Context) error {
		for _, p := range s.programs {
			m, err := p.Slots(ctx)
			if err != nil {
				return err
			}
			if last == nil || !m.equal(last) {
				last, since = m, time.Now()
			}
		}
		if time.Since(since) < slotStablePeriod {
			return errors.New("slots are still moving")
		}
		return nil
	})
}

// nodePorts holds the ports of one node.
type nodePorts struct{ client, gossip, actor, peer string }

// freeNodePorts returns free loopback ports for n nodes.
func freeNodePorts(n int) ([]nodePorts, error) {
	const portsEach = 4
	ports, err := freePorts(portsEach * n)
	if err != nil {
		return nil, err
	}
	var nodes []nodePorts
	for p := range slices.Chunk(ports, portsEach) {
		nodes = append(nodes, nodePorts{client: p[0], gossip: p[1], actor: p[2], peer: p[3]})
	}
	return nodes, nil
}

// start starts a node that looks for its cluster at the seeds, with expect as the value of {nodes}. It does not wait
// for the node, which may be unable to serve clients until the other nodes are up.
func (l Launch) start(own nodePorts, seeds []nodePorts, expect int) (*program, error) {
	dir, err := makeTempDir()
	if err != nil {
		return nil, err
	}
	var join []string
	for _, seed := range seeds {
		join = append(join, loopback(seed.gossip))
	}
	replacer := strings.NewReplacer("{port}", own.client, "{gossip-port}", own.gossip, "{actor-port}", own.actor,
		"{peer-port}", own.peer, "{dir}", dir, "{join}", strings.Join(join, ","), "{nodes}", strconv.Itoa(expect))
	var args []string
	for _, a := range l.Args {
		args = append(args, replacer.Replace(a))
	}
	args = append(args, l.TLS.troupeArgs(own.client)...)
	return start("node", l.TLS.endpoint(own.client), dir, l.Program, args...)
}
