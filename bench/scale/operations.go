package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/load/target"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/shard/slot"
)

// operations lists the operations in the order in which they run. Those that change the number of nodes come late.
var operations = []struct {
	name, needs string
	run         func(*operationsRun, context.Context) error
}{
	{restartRow, "", (*operationsRun).restart},
	{catchUpRow, "", (*operationsRun).catchUp},
	{clusterRestartRow, "", (*operationsRun).restartCluster},
	{"sync", "", (*operationsRun).fullSync},
	{moveRow, "", (*operationsRun).moveAll},
	{exportRow, "", (*operationsRun).export},
	{joinRow, "", (*operationsRun).join},
	{drainRow, joinRow, (*operationsRun).drain},
	{restoreRow, exportRow, (*operationsRun).restore},
	{failoverRow, "", (*operationsRun).failover},
}

func operationNames() (names []string) {
	for _, op := range operations {
		names = append(names, op.name)
	}
	return names
}

// troupe runs a subcommand of the binary against the cluster.
func (r *operationsRun) troupe(ctx context.Context, args ...string) error {
	out, err := exec.CommandContext(ctx, r.binary, append(args, "--host", r.gateway().Addr)...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("troupe %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return nil
}

// do sends a command to the gateway.
func (r *operationsRun) do(ctx context.Context, args ...string) error {
	_, err := doOnce(ctx, r.gateway(), args...)
	return err
}

func holds(n topology.MemberNumber, s control.ShardStatus) bool {
	return s.Primary == n || slices.Contains(s.InSync, n)
}

// shardsOfNewest returns the shards of which the newest node is the primary or a replica.
func (r *operationsRun) shardsOfNewest() (shards []control.ShardStatus) {
	for _, n := range r.status.Nodes {
		for _, s := range r.status.Shards {
			if target.ClientAddr(&n) == r.newest().Addr && holds(n.Number, s) {
				shards = append(shards, s)
			}
		}
	}
	return shards
}

func (r *operationsRun) restart(ctx context.Context) error {
	keys := 0
	for _, s := range r.shardsOfNewest() {
		keys += int(s.Keys)
	}
	return r.measure(ctx, restartRow, func() (err error) {
		if err = r.nodes.cluster.StopNode(ctx, r.newest().Addr); err == nil {
			r.load, err = r.startStopped(ctx, keys)
		}
		return err
	})
}

// catchUp stops a node, overwrites strings in its shards, and measures its return. The strings get the values that they
// already have, so that the data stays the same for the other operations.
func (r *operationsRun) catchUp(ctx context.Context) error {
	const minValueBytes, maxDistinctKeys = 1000, 500_000
	shards := r.shardsOfNewest()
	var writes [][]string
	for n := 0; n < r.data.smallKeys && len(writes) < maxDistinctKeys; n++ {
		write, _, value := r.data.entry(n)
		keySlot := int(slot.Of([]byte(write[1])))
		if len(value) >= minValueBytes && slices.ContainsFunc(shards, func(s control.ShardStatus) bool {
			return s.FirstSlot <= keySlot && keySlot <= s.LastSlot
		}) {
			writes = append(writes, write)
		}
	}
	if len(writes) == 0 {
		return errors.New("the node that would be stopped has no keys")
	}
	if err := r.nodes.cluster.StopNode(ctx, r.newest().Addr); err != nil {
		return err
	}
	last := writes[len(writes)-1]
	count := r.missedMegabytes * megabyte / (len(last[1]) + len(last[2]))
	if err := sendAll(ctx, r.gateway(), count, func(n int) []string { return writes[n%len(writes)] }); err != nil {
		return err
	}
	return r.measure(ctx, catchUpRow, r.nodes.cluster.RestartNodes)
}

func (r *operationsRun) restartCluster(ctx context.Context) error {
	return r.measure(ctx, clusterRestartRow, func() error {
		if err := r.troupe(ctx, "cluster", "stop", "--yes"); err != nil {
			return err
		}
		for _, e := range r.nodes.cluster.Endpoints() {
			if err := r.nodes.cluster.AwaitExit(ctx, e.Addr); err != nil {
				return err
			}
		}
		return r.nodes.cluster.RestartNodes()
	})
}

// fullSync copies every key twice, by raising the replication factor from 2 to 3 and from 1 to 2.
func (r *operationsRun) fullSync(ctx context.Context) error {
	setFactor := func(n string) error { return r.do(ctx, "CONFIG", "SET", "replication-factor", n) }
	if err := r.measure(ctx, syncRow, func() error { return setFactor("3") }); err != nil {
		return err
	}
	if err := setFactor("1"); err != nil {
		return err
	}
	for slices.ContainsFunc(r.status.Shards, func(s control.ShardStatus) bool { return len(s.InSync) > 0 }) {
		if err := r.awaitQuiet(ctx); err != nil {
			return err
		}
	}
	return r.measure(ctx, urgentSyncRow, func() error { return setFactor("2") })
}

// moveAll moves every shard to the node that has no copy of it, because a move to a replica copies nothing. As in a
// full sync, each node sends one shard at a time.
func (r *operationsRun) moveAll(ctx context.Context) error {
	targets := map[int]control.NodeStatus{}
	for _, s := range r.status.Shards {
		to := slices.IndexFunc(r.status.Nodes, func(n control.NodeStatus) bool { return !holds(n.Number, s) })
		if to < 0 {
			return fmt.Errorf("all nodes have a copy of shard %d", s.Shard)
		}
		targets[s.Shard] = r.status.Nodes[to]
	}
	return r.withoutBalancing(ctx, func() error {
		return r.measureUntil(ctx, moveRow, func() error {
			for len(targets) > 0 {
				if err := errors.Join(r.advanceMoves(ctx, targets), sleep(ctx, pollInterval)); err != nil {
					return err
				}
			}
			return nil
		}, func(context.Context) (reading, error) { return r.nodes.readTraffic() })
	})
}

// advanceMoves deletes the shards that have arrived from targets, and starts a move on each node that has none.
func (r *operationsRun) advanceMoves(ctx context.Context, targets map[int]control.NodeStatus) error {
	st, err := r.nodes.cluster.Status(ctx)
	if err != nil { // The leader may have changed, so the caller tries again.
		return r.nodes.cluster.Exited()
	}
	sending := map[topology.MemberNumber]bool{}
	for _, s := range st.Shards {
		sending[s.Primary] = sending[s.Primary] || s.To != 0
		if s.Primary == targets[s.Shard].Number {
			delete(targets, s.Shard)
		}
	}
	leader := target.Endpoint{Addr: target.ClientAddr(st.Node(st.Leader))}
	for _, s := range st.Shards {
		if to, ok := targets[s.Shard]; ok && !sending[s.Primary] {
			sending[s.Primary] = true
			if _, err := doOnce(ctx, leader, "TROUPE", "MOVE", strconv.Itoa(s.Shard), to.Name); err != nil {
				return err
			}
		}
	}
	return nil
}

// withoutBalancing keeps the cluster from undoing the moves of f. No setting does that, but balancing waits until the
// nodes' capacities have been stable for three seconds, so this function alternates between two huge ones.
func (r *operationsRun) withoutBalancing(ctx context.Context, f func() error) (err error) {
	result := make(chan error)
	time.AfterFunc(time.Second, func() { result <- f() })
	for i := 0; ; i++ {
		err = cmp.Or(err, r.do(ctx, "CONFIG", "SET", "maxmemory", []string{"1000gb", "2000gb"}[i%2]))
		select {
		case failure := <-result:
			return cmp.Or(failure, err, r.do(ctx, "CONFIG", "SET", "maxmemory", "0"))
		case <-time.After(time.Second):
		}
	}
}

func (r *operationsRun) export(ctx context.Context) error {
	return r.measure(ctx, exportRow, func() error { return r.troupe(ctx, "backup", r.exportPath) })
}

func (r *operationsRun) join(ctx context.Context) error {
	return r.measure(ctx, joinRow, r.nodes.cluster.AddNode)
}

func (r *operationsRun) drain(ctx context.Context) error {
	return r.measure(ctx, drainRow, func() error {
		if err := r.troupe(ctx, "cluster", "drain", "--yes", r.newest().Addr); err != nil {
			return err
		}
		return r.nodes.cluster.StopNode(ctx, r.newest().Addr)
	})
}

// restore merges the export into the emptied cluster, because the other kinds of restore exclude writers.
func (r *operationsRun) restore(ctx context.Context) error {
	if err := r.do(ctx, "FLUSHALL"); err != nil {
		return err
	}
	if err := r.awaitQuiet(ctx); err != nil {
		return err
	}
	return r.measure(ctx, restoreRow, func() error {
		return r.troupe(ctx, "restore", r.exportPath, "--merge", "--yes")
	})
}

func (r *operationsRun) failover(ctx context.Context) error {
	if err := r.do(ctx, "CONFIG", "SET", "replace-after", "1"); err != nil {
		return err
	}
	return r.measure(ctx, failoverRow, func() error { return r.nodes.cluster.KillNode(r.newest().Addr) })
}
