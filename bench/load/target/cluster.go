package target

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/shard/slot"
)

const (
	// clusterPrimaries is the number of primaries that StartCluster starts.
	clusterPrimaries = 3
	// clusterStartTimeout is how long the nodes have to discover each other, which takes a few one-second gossip
	// rounds.
	clusterStartTimeout = 30 * time.Second
)

// StartCluster starts a Redis Cluster of three primaries without persistence, on free loopback ports, and gives each
// primary the given number of replicas. It returns once every node reports that the cluster is ready and every replica
// is in sync. Only the primaries receive load, but all processes are measured.
func StartCluster(ctx context.Context, name, binary string, replicas, maxClients int, t *TLS) (*Started, error) {
	path, err := findRedis(binary)
	if err != nil {
		return nil, err
	}
	s := &Started{Replicas: replicas}
	if err := s.startRedis(path, clusterPrimaries*(1+replicas), maxClients, true, t); err != nil {
		return nil, err
	}
	if err := s.formCluster(ctx, name); err != nil {
		return nil, errors.Join(err, s.Stop())
	}
	return s, nil
}

// formCluster joins the processes into one cluster and attaches to it. The first clusterPrimaries processes become the
// primaries.
func (s *Started) formCluster(ctx context.Context, name string) error {
	for i, p := range s.programs {
		if err := p.waitForPing(ctx); err != nil {
			return err
		}
		var commands [][]string
		if i < clusterPrimaries {
			add := []string{"CLUSTER", "ADDSLOTS"}
			for n := slot.Count * i / clusterPrimaries; n < slot.Count*(i+1)/clusterPrimaries; n++ {
				add = append(add, strconv.Itoa(n))
			}
			commands = [][]string{add, {"CLUSTER", "SET-CONFIG-EPOCH", strconv.Itoa(i + 1)}}
		}
		for _, other := range s.programs[:i] { // introducing every pair is much faster than waiting for gossip
			commands = append(commands, []string{"CLUSTER", "MEET", "127.0.0.1", other.replicationPort, other.busPort})
		}
		if err := p.runCommands(ctx, commands); err != nil {
			return err
		}
	}
	if err := s.waitForAgreement(ctx, clusterPrimaries, clusterStartTimeout); err != nil {
		return err
	}
	for i, p := range s.programs[clusterPrimaries:] {
		if err := p.replicate(ctx, s.programs[i%clusterPrimaries]); err != nil {
			return err
		}
	}
	if err := s.attach(ctx, name); err != nil {
		return err
	}
	s.Endpoints = s.Endpoints[:clusterPrimaries]
	return s.WaitForReplicas(ctx)
}

// replicate makes p a replica of primary. The two nodes must already have met.
func (p *program) replicate(ctx context.Context, primary *program) error {
	c, err := primary.control(ctx)
	if err != nil {
		return err
	}
	defer c.conn.Close()
	id, err := c.do("CLUSTER", "MYID")
	if err != nil {
		return fmt.Errorf("CLUSTER MYID at %s: %w", primary.Addr, err)
	}
	return p.runCommands(ctx, [][]string{{"CLUSTER", "REPLICATE", id}})
}

// WaitForReplicas waits until every asynchronous replica has applied everything that its primary has written so far.
// Without this wait, some of a round's replication work would go uncounted and would slow down the next round.
func (s *Started) WaitForReplicas(ctx context.Context) error {
	for i, replica := range s.Servers {
		if !replica.replica {
			continue
		}
		primary, err := s.Servers[i%len(s.Endpoints)].info("replication")
		if err != nil {
			return err
		}
		err = s.programs[i].await(ctx, clusterStartTimeout, func(context.Context) error {
			info, err := replica.info("replication")
			if err != nil {
				return err
			}
			applied, errApplied := strconv.ParseInt(info["slave_repl_offset"], 10, 64)
			written, errWritten := strconv.ParseInt(primary["master_repl_offset"], 10, 64)
			if err := errors.Join(errApplied, errWritten); err != nil {
				return fmt.Errorf("replication offsets in INFO: %w", err)
			}
			if info["master_link_status"] != "up" || applied < written {
				return fmt.Errorf("replica %s is not in sync with its primary", replica.Addr)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// waitForAgreement waits until every process reports cluster_state:ok and a slot map with the given number of
// primaries.
func (s *Started) waitForAgreement(ctx context.Context, primaries int, limit time.Duration) error {
	for _, p := range s.programs {
		err := p.await(ctx, limit, func(ctx context.Context) error {
			c, addr, err := p.dialClusterMode(ctx)
			if err != nil {
				return err
			}
			defer c.conn.Close()
			m, err := c.slots(addr)
			if err != nil {
				return err
			}
			if len(m.Nodes) != primaries {
				return fmt.Errorf("%s reports %d primaries, expected %d", p.Addr, len(m.Nodes), primaries)
			}
			info, err := c.do("CLUSTER", "INFO")
			if err == nil && !strings.Contains(info, "cluster_state:ok") {
				err = fmt.Errorf("%s does not report cluster_state:ok", p.Addr)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
