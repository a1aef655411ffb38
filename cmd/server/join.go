package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/member"
	"github.com/troupedb/troupe/gateway/node/users"
)

// loadingReplyDelay is how long startup may take before the node begins answering clients with LOADING. Most nodes
// start faster, so their first clients do not have to retry.
const loadingReplyDelay = 700 * time.Millisecond

// joinAndLoad joins the cluster, and loads the RDB file if this node bootstraps it. If that takes longer than
// loadingReplyDelay, the node starts accepting clients and answers them with LOADING and the reason; accepting reports
// whether it did so.
func (n *Node) joinAndLoad(ctx context.Context, cfg *Config) (accepting bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	report := cfg.Progress
	cfg.Progress = func(status string) {
		n.Server.Loading.SetReason(n.Target().Complete(status))
		if report != nil {
			report(status)
		}
	}
	joined := make(chan error, 1)
	go func() {
		if cfg.Test.JoinCatalog != nil {
			joined <- n.joinTestCatalog(ctx, cfg)
		} else {
			joined <- n.joinCluster(ctx, cfg)
		}
	}()
	slow, shutdownRequested := time.After(loadingReplyDelay), n.shutdown.Done()
	for {
		select {
		case err := <-joined:
			return accepting, err
		case <-slow:
			if err := n.acceptClients(); err != nil {
				cancel()
				return false, errors.Join(err, <-joined)
			}
			accepting = true
		case <-shutdownRequested: // a client sent SHUTDOWN
			shutdownRequested = nil
			cancel()
		}
	}
}

// joinTestCatalog is like joinCluster, for TestHooks.JoinCatalog.
func (n *Node) joinTestCatalog(ctx context.Context, cfg *Config) (err error) {
	o := n.bootstrapOptions(cfg)
	if _, err := o.Prepare(ctx, o.Slots, slices.Repeat([]uint64{1}, o.Slots.Shards())); err != nil {
		return err
	}
	n.catalog, err = cfg.Test.JoinCatalog(n, o.InitialSettings())
	return err
}

// listenForPeers opens the peer port. The listener of an isolated node has no socket, and its port is 0.
func listenForPeers(cfg *Config, bind string) (net.Listener, error) {
	if cfg.Cluster.Isolated {
		return network.Unplugged{}.Listen("tcp", "127.0.0.1:0")
	}
	return cfg.Network.Listen("tcp", net.JoinHostPort(bind, strconv.Itoa(cfg.Cluster.PeerPort)))
}

// joinCluster makes the node a cluster member, and updates cfg with the listener for peers.
func (n *Node) joinCluster(ctx context.Context, cfg *Config) error {
	c := cfg.Cluster
	if c.NeededDiskSpace > 0 {
		if err := n.storage.AwaitDisk(ctx, c.NeededDiskSpace, cfg.Progress); err != nil {
			return err
		}
	}
	bind := cfg.internalHost(n.listeners.Hosts)
	if ip := net.ParseIP(bind); ip != nil && ip.IsLoopback() != isLoopback(c.Host) {
		bind = c.Host // Clients and peers use different interfaces.
	}
	l, err := listenForPeers(cfg, bind)
	if err != nil {
		return listenError(bind, c, err)
	}
	storage := cluster.Storage{
		Dir: c.Dir, Files: cfg.Disk, MemoryLog: c.memoryLog, AllowEphemeral: c.AllowEphemeral || c.rejoining,
	}
	if n.storage.Durable() {
		if err := n.storage.Lock(ctx, n.Server.Admission.SetDiskFull); err != nil {
			l.Close()
			return err
		}
		storage.Disk = n.storage
	}
	n.cluster, err = cluster.Start(ctx, cluster.Options{
		Network: cfg.Network, Name: c.Name, Cluster: c.Cluster, Zone: c.Zone, Bind: bind, Host: c.Host,
		Endpoints: topology.Endpoints{
			ClusterModePort: n.listeners.ClusterModeAddr.Port, ConsolePort: int(n.Server.Ports.Console.Load()),
			Announced: config.AnnouncedAddress(n.Settings),
		},
		ClientPort: n.listeners.Addr.Port, PeerPort: l.Addr().(*net.TCPAddr).Port,
		GossipPort: c.GossipPort, ActorPort: c.ActorPort,
		Storage: storage, Join: c.Join, Expect: c.Expect, Founders: c.Founders, Discoverable: c.Discoverable,
		Secret: c.Secret, TLS: n.nodeTLS(cfg),
		System: n.Coordinator.System, Commands: n.Coordinator.Table.NumberSet(), Clock: cfg.Clock,
		Logger: n.log, Progress: n.joinProgress(cfg.Progress), BootstrapOptions: n.bootstrapOptions(cfg),
	})
	if err != nil {
		l.Close()
		return joinError(err, c)
	}
	n.catalog, cfg.PeerListener = cluster.Backups{Cluster: n.cluster}, l
	return nil
}

// bootstrapOptions returns what the node contributes to a cluster that it bootstraps.
func (n *Node) bootstrapOptions(cfg *Config) cluster.BootstrapOptions {
	initial := append(n.catalogSettings(cfg), users.BootstrapSettings(n.users)...)
	if label := cfg.Users.ResetLabel; label != "" { // A new cluster has nothing to reset.
		initial = append(initial, config.AccessResets, label)
	}
	passwordHash := users.PasswordHash(n.users)
	if cfg.Cluster.rejoining || cfg.Users.ResetLabel != "" {
		passwordHash = ""
	}
	return cluster.BootstrapOptions{
		Witness: cfg.Cluster.Witness, Isolated: cfg.Cluster.Isolated, Slots: cfg.initialSlots(),
		PasswordHash: passwordHash, CheckPassword: users.PasswordChecker(n.Server.Table),
		Configured:      n.Settings.Named(),
		InitialSettings: func() []string { return slices.Concat(initial, n.saver.BootstrapSettings()) },
		Prepare: func(ctx context.Context, slots *topology.Slots, epochs []uint64) (bool, error) {
			return n.saver.Load(ctx, slots, epochs, cfg.Progress)
		},
	}
}

// catalogSettings returns, as name-value pairs, the catalog-only settings for a cluster that this node bootstraps.
func (n *Node) catalogSettings(cfg *Config) (pairs []string) {
	if factor := cfg.Cluster.ReplicationFactor; factor != 0 {
		pairs = append(pairs, "replication-factor", strconv.Itoa(factor))
	}
	for _, name := range config.CatalogOnly {
		if _, given := cfg.Settings[name]; given {
			pairs = append(pairs, name, n.Settings.Value(name)) // The catalog reads only canonical values.
		}
	}
	return pairs
}

// joinProgress returns the callback that reports progress while the node joins. Once the node knows its cluster, the
// callback applies the cluster's settings, including the password, and lets operators see the missing members and
// recover without them. A node that is about to reset access keeps its own settings instead, because a locked-out
// operator could otherwise not recover from a loss of quorum.
func (n *Node) joinProgress(report func(string)) func(cluster.PendingNode, string) {
	known := false
	return func(pending cluster.PendingNode, status string) {
		if !known && pending.Topology() != nil {
			known = true
			if settings := pending.Settings(); !n.accessReset.Pending(settings) {
				// Rejected settings are logged once the node has joined.
				n.Server.AdoptUsers(func() { _ = n.Settings.AdoptAll(settings) })
			}
			n.membership.SetWaiting(member.Waiting{PendingNode: pending, Clock: n.Server.Clock})
		}
		report(status)
	}
}

// joinError turns a mismatch between the node's flags and the cluster into an actionable error. It returns other errors
// unchanged.
func joinError(err error, c *ClusterConfig) error {
	const override = "To join anyway, and lose this node's share of the keys whenever the whole cluster stops, add " +
		"--allow-ephemeral"
	switch {
	case errors.Is(err, catalog.MemberHasDisk):
		return errors.New("the member with this node's name keeps its data on disk, but this node has no --dir: " +
			"start it with that member's --dir. To add a new node instead, give it its own --name and --dir")
	case errors.Is(err, catalog.DiskRequired) && c.Dir != "":
		return errors.New("the cluster keeps its data on disk, but this node has --appendonly no: start it with " +
			"--appendonly yes. " + override)
	case errors.Is(err, catalog.DiskRequired):
		return errors.New("the cluster keeps its data on disk, but this node has no --dir: start it with a --dir of " +
			"its own. " + override)
	case errors.Is(err, catalog.WrongPassword):
		return errors.New("--requirepass does not match the cluster's password: " +
			"use a current password of the default user, omit the flag, " +
			"or run CONFIG SET requirepass on any member to change it on all nodes")
	case errors.Is(err, catalog.NoPassword):
		return errors.New("--requirepass is set, but the cluster has no password: " +
			"omit the flag, or run CONFIG SET requirepass on any member to protect all nodes")
	}
	return err
}

// listenError turns a failure to listen on the peer port into an actionable error.
func listenError(bind string, c *ClusterConfig, err error) error {
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return fmt.Errorf("port %d is already in use: choose another port with --peer-port", c.PeerPort)
	case errors.Is(err, syscall.EADDRNOTAVAIL) && bind == c.Host:
		return fmt.Errorf("%s is not an address of this machine: "+
			"if it is an external address, specify a local one with --bind, or use --bind 0.0.0.0", bind)
	}
	return fmt.Errorf("listen for peers on %s: %w", net.JoinHostPort(bind, strconv.Itoa(c.PeerPort)), err)
}

func isLoopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}
