package target

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Launch describes how to start each node of a cluster under test.
type Launch struct {
	// Program is the executable to run.
	Program string
	// Args holds its arguments. The placeholders {port}, {gossip-port}, {actor-port}, {peer-port} and {dir} expand to
	// the node's own values, {join} to the comma-separated gossip addresses of all nodes, and {nodes} to the number of
	// nodes.
	Args []string
}

// nodeStartTimeout is the time allowed, per node, for the nodes to find each other and distribute the shards.
const nodeStartTimeout = 30 * time.Second

// StartNodes starts a cluster of n nodes on free loopback ports. It attaches to the cluster once every node serves
// slots, all nodes agree on the slot map and all replicas are in sync.
func StartNodes(ctx context.Context, name string, l Launch, n int) (*Started, error) {
	const portsEach = 4
	ports, err := freePorts(portsEach * n)
	if err != nil {
		return nil, err
	}
	var join []string
	for i := range n {
		join = append(join, loopback(ports[portsEach*i+1]))
	}
	s := &Started{}
	for i := range n {
		if err := s.launch(l, ports[portsEach*i:], join); err != nil {
			return nil, errors.Join(err, s.Stop())
		}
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
			m, err := Endpoint{Addr: p.addr}.Slots(ctx)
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

// launch starts the next node. It does not wait for the node, which may be unable to serve clients until the other
// nodes are up.
func (s *Started) launch(l Launch, ports, join []string) error {
	dir, err := makeTempDir()
	if err != nil {
		return err
	}
	replacer := strings.NewReplacer("{port}", ports[0], "{gossip-port}", ports[1], "{actor-port}", ports[2],
		"{peer-port}", ports[3], "{dir}", dir, "{join}", strings.Join(join, ","), "{nodes}", strconv.Itoa(len(join)))
	var args []string
	for _, a := range l.Args {
		args = append(args, replacer.Replace(a))
	}
	p, err := start("node", loopback(ports[0]), dir, l.Program, args...)
	if err != nil {
		return err
	}
	s.programs = append(s.programs, p)
	return nil
}
