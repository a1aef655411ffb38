package sim_test

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/bench/sim"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/objectstore"
)

// runNode implements sim.RunNode with the same calls that cmd/troupe makes.
func runNode(ctx context.Context, n sim.NodeConfig) error {
	cfg, err := serverConfig(n)
	if err != nil {
		return err
	}
	var current atomic.Pointer[server.Node]
	cfg.Test = stallHooks(n, &current)
	cfg.Test.Slots, cfg.Test.CPUTime = n.Slots, n.CPUTime
	for restart := true; restart; {
		node, err := server.Join(ctx, cfg)
		if err != nil {
			return err
		}
		current.Store(node)
		awaitShutdown(ctx, node, n.Terminate)
		node.Stop()
		if err := node.Err(); err != nil || ctx.Err() != nil {
			return err
		}
		cfg, restart = node.RejoinConfig(cfg)
	}
	return nil
}

// stallHooks returns the hooks through which the simulation delays parts of the current node.
func stallHooks(n sim.NodeConfig, current *atomic.Pointer[server.Node]) server.TestHooks {
	return server.TestHooks{
		SharedLoops: n.SharedLoops > 0,
		BeforeIteration: func() {
			time.Sleep(n.Stall(sim.EventLoop))
			if n.SharedLoops > 0 {
				time.Sleep(n.IterationTime)
			}
		},
		BeforeReplicationIteration: func() { time.Sleep(n.Stall(sim.ReplicationLoop)) },
		BeforeTopology:             func() { time.Sleep(n.Stall(sim.CatalogWatcher)) },
		BeforeMoveFrame:            func(bytes int) { time.Sleep(time.Duration(bytes) * n.MoveTimePerByte) },
		AfterTick: func() {
			if node := current.Load(); node != nil {
				observe(node, n.Observed)
			}
			time.Sleep(n.Stall(sim.Maintenance))
			if d := n.Stall(sim.Shard); d > 0 {
				stallShard(current.Load(), d)
			}
		},
	}
}

func observe(node *server.Node, o *sim.Observations) {
	env := node.Coordinator.Env
	o.GroupedCalls.Add(env.GroupedCalls.Swap(0))
	o.TwoPhaseCommits.Add(env.TwoPhaseCommits.Swap(0))
	if env.Topology.Load().Hub != 0 {
		o.HasBeenDense.Store(true)
	}
	if env.Topology.Load().SpreadsForMemory {
		o.HasSpreadForMemory.Store(true)
	}
}

// stallShard blocks one of the shards that a node serves.
func stallShard(node *server.Node, d time.Duration) {
	shards := node.Coordinator.Shards.All()
	for _, i := range rand.Perm(len(shards)) {
		if shards[i].RemotePrimary() == 0 {
			shards[i].TestingSend(func(*engine.Engine) { time.Sleep(d) })
			return
		}
	}
}

// awaitShutdown returns when the node must stop.
func awaitShutdown(ctx context.Context, node *server.Node, terminate <-chan struct{}) {
	for {
		select {
		case <-terminate:
			terminate = nil
			node.ShutdownOnSignal("shutdown-on-sigterm")
		case <-ctx.Done():
			node.Shutdown(true)
			return
		case <-node.Done():
			return
		}
	}
}

func serverConfig(n sim.NodeConfig) (server.Config, error) {
	secret, err := nodeauth.Parse("the secret of the simulated cluster")
	cfg := server.DefaultConfig()
	cfg.Network, cfg.Disk, cfg.Clock, cfg.Logger = n.Network, n.Disk, n.Clock, n.Logger
	cfg.Bind, cfg.Port, cfg.PortExplicit = n.Host, sim.ClientPort, true
	cfg.ClusterModePort, cfg.MaxMemory = sim.ClusterModePort, n.MaxMemory
	cfg.Loops, cfg.Portable = max(n.SharedLoops, 1), true
	cfg.Dump = server.DumpConfig{Dir: n.Dir, Sync: n.Sync}
	cfg.Settings = map[string]string{"placement": n.Placement}
	if !n.AutoSplit {
		cfg.Settings["auto-split"] = "no"
	}
	if n.Store != nil {
		cfg.Settings["backup-url"], cfg.Settings["backup-interval"] = "/archive", "300ms"
		cfg.OpenStore = func(string) (objectstore.Store, error) { return n.Store, nil }
	}
	cfg.Notify = func(message string) { n.Logger.Info(message) }
	status := ""
	cfg.Progress = func(message string) {
		if message != status {
			status = message
			n.Logger.Info("starting: " + message)
		}
	}
	cfg.Cluster = &server.ClusterConfig{
		Name: n.Name, Zone: n.Zone, Cluster: "sim", Host: n.Host, Dir: n.Dir, Join: n.Join, Expect: n.Expect,
		Secret: secret, PeerPort: sim.PeerPort, GossipPort: sim.GossipPort, ActorPort: sim.ActorPort,
		ReplicationFactor: n.ReplicationFactor, Witness: n.Witness, AllowEphemeral: n.Dir == "",
	}
	return cfg, err
}
