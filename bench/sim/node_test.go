package sim_test

import (
	"context"

	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/bench/sim"
	"github.com/troupedb/troupe/cmd/server"
)

// runNode implements sim.RunNode with the same calls that cmd/troupe makes.
func runNode(ctx context.Context, n sim.Node) error {
	cfg, err := serverConfig(n)
	if err != nil {
		return err
	}
	for restart := true; restart; {
		node, err := server.Join(ctx, cfg)
		if err != nil {
			return err
		}
		awaitShutdown(ctx, node, n.Terminate)
		node.Stop()
		if err := node.Err(); err != nil || ctx.Err() != nil {
			return err
		}
		cfg, restart = node.RejoinConfig(cfg)
	}
	return nil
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

func serverConfig(n sim.Node) (server.Config, error) {
	secret, err := nodeauth.Parse("the secret of the simulated cluster")
	cfg := server.DefaultConfig()
	cfg.Network, cfg.Disk, cfg.Clock, cfg.Logger = n.Network, n.Disk, n.Clock, n.Logger
	cfg.Bind, cfg.Port, cfg.PortExplicit = n.Host, sim.ClientPort, true
	cfg.Shards, cfg.Loops, cfg.Portable = n.Shards, 1, true
	cfg.Dump = server.DumpConfig{Dir: n.Dir, Sync: n.Sync}
	cfg.Notify = func(message string) { n.Logger.Info(message) }
	status := ""
	cfg.Progress = func(message string) {
		if message != status {
			status = message
			n.Logger.Info("starting: " + message)
		}
	}
	cfg.Cluster = &server.ClusterConfig{
		Name: n.Name, Cluster: "sim", Host: n.Host, Dir: n.Dir, Join: n.Join, Expect: n.Expect, Secret: secret,
		PeerPort: sim.PeerPort, GossipPort: sim.GossipPort, ActorPort: sim.ActorPort,
		ReplicationFactor: n.ReplicationFactor, Witness: n.Witness,
	}
	return cfg, err
}
