package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/troupedb/troupe/bench/load/report"
	"github.com/troupedb/troupe/bench/load/target"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/shard/slot"
)

// measureChanges fills the cluster with data and adds a node. If the plan says so, it then kills a node.
func (t *trial) measureChanges(ctx context.Context) error {
	data := dataset{keys: t.cfg.FillKeys * (t.result.Nodes + 1)}
	if err := data.replaceAll(ctx, t.cluster.Endpoints()[0]); err != nil {
		return fmt.Errorf("writing the data for the join: %w", err)
	}
	st, err := t.measureJoin(ctx, data)
	switch {
	case err != nil:
		return fmt.Errorf("join: %w", err)
	case !t.plan.failure:
	case st.ReplicationFactor < 2:
		t.note("failures were not measured, because the replication factor is 1")
	case t.result.Nodes < 2:
		t.note("%s: a failure was not measured, because it takes three nodes to keep a quorum", t.name)
	default:
		if err := t.measureFailure(ctx, data, st); err != nil {
			return fmt.Errorf("failure: %w", err)
		}
	}
	return nil
}

// measureJoin adds a node, and returns the status of the larger cluster.
func (t *trial) measureJoin(ctx context.Context, data dataset) (*control.ClusterStatus, error) {
	from, err := t.readTraffic()
	if err != nil {
		return nil, err
	}
	if err := t.cluster.AddNode(); err != nil {
		return nil, err
	}
	cost, st, err := t.finishChange(ctx, from, data)
	if err != nil {
		return nil, err
	}
	t.result.Join = &cost
	t.progress("join: settled after %v s", cost.SettleSeconds)
	return st, data.lossError(cost.LostKeys)
}

// measureFailure kills the node that has the most shards, among those that do not lead the catalog.
func (t *trial) measureFailure(ctx context.Context, data dataset, st *control.ClusterStatus) error {
	isLeader := func(n control.NodeStatus) bool { return n.Number == st.Leader }
	others := slices.DeleteFunc(slices.Clone(st.Nodes), isLeader)
	victim := slices.MaxFunc(others, func(a, b control.NodeStatus) int { return a.Shards - b.Shards })
	probes := keyInEachShard(st.Shards)
	c, err := dial(ctx, target.Endpoint{Addr: target.ClientAddr(st.Node(st.Leader))})
	if err != nil {
		return err
	}
	defer c.close()

	from, err := t.readTraffic()
	if err != nil {
		return err
	}
	if err := t.cluster.KillNode(target.ClientAddr(&victim)); err != nil {
		return err
	}
	if err := writeAll(ctx, c, probes); err != nil {
		return err
	}
	served := report.Value(time.Since(from.at).Seconds())
	cost, _, err := t.finishChange(ctx, from, data)
	if err != nil {
		return err
	}
	t.result.Failure = &report.FailureCost{ChangeCost: cost, ServeSeconds: served}
	t.progress("failure: served again after %v s, settled after %v s", served, cost.SettleSeconds)
	return data.lossError(cost.LostKeys)
}

// finishChange waits until the cluster has settled after a change that followed the reading from, and checks its data.
func (t *trial) finishChange(
	ctx context.Context, from reading, data dataset,
) (report.ChangeCost, *control.ClusterStatus, error) {
	end, err := t.awaitSettled(ctx)
	if err != nil {
		return report.ChangeCost{}, nil, err
	}
	used := t.between(from, end.reading).above(t.idle)
	lost, err := data.countLost(ctx, t.cluster.Endpoints()[0])
	return report.ChangeCost{
		SettleSeconds: used.seconds, SentBytes: used.bytes, NodeBytes: report.Value(t.cfg.FillKeys * entrySize),
		LostKeys: lost,
	}, end.status, err
}

// keyInEachShard returns one key for each shard. None of them belongs to a dataset, so that writing them cannot hide a
// loss.
func keyInEachShard(shards []control.ShardStatus) []string {
	keys := make([]string, len(shards))
	for n, missing := 0, len(shards); missing > 0; n++ {
		key := "probe:" + strconv.Itoa(n)
		keySlot := int(slot.Of([]byte(key)))
		i := slices.IndexFunc(shards, func(s control.ShardStatus) bool {
			return s.FirstSlot <= keySlot && keySlot <= s.LastSlot
		})
		if keys[i] == "" {
			keys[i] = key
			missing--
		}
	}
	return keys
}

// writeAll sets each key, and repeats a write that gets an error reply until it succeeds or settleTimeout has passed.
func writeAll(ctx context.Context, c *conn, keys []string) error {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	for len(keys) > 0 {
		_, err := c.do("SET", keys[0], "1")
		switch {
		case err == nil:
			keys = keys[1:]
		case !errors.As(err, new(errorReply)):
			return err
		case sleep(ctx, pollInterval) != nil:
			return fmt.Errorf("a shard was still unavailable after %v: %w", settleTimeout, err)
		}
	}
	return nil
}
