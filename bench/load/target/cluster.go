package target

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/shard/slot"
)

const (
	// clusterNodes is the size of the Redis Cluster that StartCluster starts.
	clusterNodes = 3
	// clusterStartTimeout is how long the nodes have to discover each other, which takes a few one-second gossip
	// rounds.
	clusterStartTimeout = 30 * time.Second
)

// StartCluster starts a three-node Redis Cluster without replicas or persistence on free loopback ports. Like
// `redis-cli --cluster create`, it assigns the slots, introduces the nodes to each other, and waits until every node
// reports that the cluster is ready.
func StartCluster(ctx context.Context, name, binary string, maxClients int) (*Started, error) {
	path, err := findRedis(binary)
	if err != nil {
		return nil, err
	}
	s := &Started{}
	if err := s.startRedis(path, clusterNodes, maxClients, true); err != nil {
		return nil, err
	}
	if err := s.formCluster(ctx); err != nil {
		return nil, errors.Join(err, s.Stop())
	}
	if err := s.attach(ctx, name); err != nil {
		return nil, errors.Join(err, s.Stop())
	}
	return s, nil
}

// formCluster joins the nodes into one cluster.
func (s *Started) formCluster(ctx context.Context) error {
	first := s.programs[0]
	for i, p := range s.programs {
		if err := p.waitForPing(ctx); err != nil {
			return err
		}
		add := []string{"CLUSTER", "ADDSLOTS"}
		for n := slot.Count * i / clusterNodes; n < slot.Count*(i+1)/clusterNodes; n++ {
			add = append(add, strconv.Itoa(n))
		}
		commands := [][]string{add, {"CLUSTER", "SET-CONFIG-EPOCH", strconv.Itoa(i + 1)}}
		if i > 0 {
			host, port, err := net.SplitHostPort(first.addr)
			if err != nil {
				return fmt.Errorf("address %q: %w", first.addr, err)
			}
			commands = append(commands, []string{"CLUSTER", "MEET", host, port, first.busPort})
		}
		if err := p.runCommands(ctx, commands); err != nil {
			return err
		}
	}
	return s.waitForAgreement(ctx, clusterNodes, clusterStartTimeout)
}

// waitForAgreement waits until every process reports cluster_state:ok and a slot map with the given number of
// primaries.
func (s *Started) waitForAgreement(ctx context.Context, primaries int, limit time.Duration) error {
	for _, p := range s.programs {
		err := p.await(ctx, limit, func(ctx context.Context) error {
			c, addr, err := Endpoint{Addr: p.addr}.dialClusterMode(ctx)
			if err != nil {
				return err
			}
			defer c.conn.Close()
			m, err := c.slots(addr)
			if err != nil {
				return err
			}
			if len(m.Nodes) != primaries {
				return fmt.Errorf("%s reports %d primaries, expected %d", p.addr, len(m.Nodes), primaries)
			}
			info, err := c.do("CLUSTER", "INFO")
			if err == nil && !strings.Contains(info, "cluster_state:ok") {
				err = fmt.Errorf("%s does not report cluster_state:ok", p.addr)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
