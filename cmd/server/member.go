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

	"github.com/troupedb/troupe/actors/membership"
	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/coordinator/cluster"
	"github.com/troupedb/troupe/gateway/config"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/suggest"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// ClusterConfig configures a node's cluster membership.
type ClusterConfig struct {
	Name, Cluster, Zone string
	// Host is the address at which peers and clients reach this node.
	Host                            string
	PeerPort, GossipPort, ActorPort int
	Dir                             string
	Join                            []string
	Expect                          int
	ReplicationFactor               int // applies if this node bootstraps the cluster; 0 means the default
	Witness                         bool
	Discoverable                    bool // see cluster.Options
	Secret                          nodeauth.Secret
	TLS                             *transport.TLS
	// Isolated makes the node form a single-node cluster. This is how a standalone node keeps a log and a catalog in
	// Dir.
	Isolated bool
	// JoinOptions are the flags, other than --cluster and --join, to include in the suggested command for adding a
	// node.
	JoinOptions []string
}

// member is the node's cluster membership. It adapts cluster.Cluster to the interfaces that sessions and replication
// use.
type member struct {
	g *Gateway
	*cluster.Cluster
	peerListener      *net.TCPListener
	joinCommand       string
	replicationFactor int // value given at startup, or 0 if unset
	dir               string
	isolated          bool
}

// loadingReplyDelay is how long startup may take before the node begins answering clients with LOADING. Most nodes
// start faster, so their first clients do not have to retry.
const loadingReplyDelay = 700 * time.Millisecond

// joinAndLoad joins the cluster, if one is configured, and loads the RDB file if this node bootstraps it. If that takes
// longer than loadingReplyDelay, the node starts accepting clients and answers them with LOADING and the reason;
// accepting reports whether it did so.
func (g *Gateway) joinAndLoad(ctx context.Context, cfg *Config) (accepting bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	report := cfg.Progress
	cfg.Progress = func(status string) {
		g.Server.SetLoading(g.Target().Complete(status))
		if report != nil {
			report(status)
		}
	}
	joined := make(chan error, 1)
	go func() {
		if cfg.Cluster == nil {
			_, err := g.rdb.load(ctx, cfg, slices.Repeat([]uint64{1}, cfg.Shards))
			joined <- err
		} else {
			joined <- g.joinCluster(ctx, cfg)
		}
	}()
	slow, shutdownRequested := time.After(loadingReplyDelay), g.shutdown.done
	for {
		select {
		case err := <-joined:
			return accepting, err
		case <-slow:
			if err := g.acceptClients(); err != nil {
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

// joinCluster makes the node a cluster member. It runs before the shards are opened, because the cluster determines
// their number.
func (g *Gateway) joinCluster(ctx context.Context, cfg *Config) error {
	c := cfg.Cluster
	bind := cfg.internalHost(g.listeners.Hosts)
	if ip := net.ParseIP(bind); ip != nil && ip.IsLoopback() != isLoopback(c.Host) {
		bind = c.Host // clients and peers use different interfaces
	}
	l, err := net.Listen("tcp", net.JoinHostPort(bind, strconv.Itoa(c.PeerPort)))
	if err != nil {
		return listenError(bind, c, err)
	}
	storage := cluster.Storage{Dir: c.Dir}
	if g.storage.dir != "" {
		if err := g.storage.restore(cfg.Progress, func() []changelog.Saga { return g.sagas.Outcomes() },
			func(full bool) { session.SetDiskFull(&g.Server.Limits, full) }); err != nil {
			l.Close()
			return err
		}
		storage.Disk = &g.storage
	}
	initial := append(initialSettings(cfg), initialUserSettings(g.Server)...)
	bootstrapSettings := func() []string { return slices.Concat(initial, g.rdb.lineageSetting(0)) }
	m, err := cluster.Start(ctx, cluster.Options{
		Name: c.Name, Cluster: c.Cluster, Zone: c.Zone, Bind: bind, Host: c.Host,
		Endpoints: topology.Endpoints{
			ClusterModePort: g.listeners.ClusterModeAddr.Port, ConsolePort: int(g.Server.Ports.Console.Load()),
			Announced: config.AnnouncedAddress(g.Server.Config),
		},
		ClientPort: g.listeners.Addr.Port, PeerPort: l.Addr().(*net.TCPAddr).Port, GossipPort: c.GossipPort, ActorPort: c.ActorPort,
		Storage: storage, Join: c.Join, Expect: c.Expect, Discoverable: c.Discoverable, Secret: c.Secret, TLS: c.TLS,
		System: g.Node.System, Logger: cfg.Logger, Progress: g.joinProgress(cfg.Progress), Commands: g.Node.Table.NumberSet(),
		BootstrapOptions: cluster.BootstrapOptions{Witness: c.Witness, Isolated: c.Isolated, Shards: cfg.Shards, Settings: g.requiredSettings(), InitialSettings: bootstrapSettings, Prepare: func(ctx context.Context, epochs []uint64) (bool, error) {
			return g.rdb.load(ctx, cfg, epochs)
		}},
	})
	if err != nil {
		l.Close()
		return joinError(err)
	}
	g.member = &member{g: g, Cluster: m, peerListener: l.(*net.TCPListener), replicationFactor: c.ReplicationFactor, dir: c.Dir, isolated: c.Isolated}
	if !c.Isolated {
		gossipPort, _ := m.Ports()
		g.member.joinCommand = suggest.Join(m.Topology().ClusterName, c.Host, gossipPort, c.JoinOptions)
	}
	g.movers.committer = m
	cfg.Shards, cfg.PeerListener = m.Topology().Shards(), g.member.peerListener
	return nil
}

// initialSettings returns, as name-value pairs, the catalog-only settings for a cluster that this node bootstraps.
func initialSettings(cfg *Config) (pairs []string) {
	if n := cfg.Cluster.ReplicationFactor; n != 0 {
		pairs = append(pairs, "replication-factor", strconv.Itoa(n))
	}
	for _, name := range config.CatalogOnly {
		if value, given := cfg.Settings[name]; given {
			pairs = append(pairs, name, value)
		}
	}
	return pairs
}

// waitingNode implements session.Recoverer for a restarted node that is waiting for the other members of its cluster.
type waitingNode struct{ cluster.PendingNode }

// joinProgress returns the callback that reports progress while the node joins. Once the node knows its cluster, the
// callback applies the cluster's settings, including the password, and lets operators see the missing members and
// recover without them.
func (g *Gateway) joinProgress(report func(string)) func(cluster.PendingNode, string) {
	known := false
	return func(w cluster.PendingNode, status string) {
		if !known && w.Topology() != nil {
			known = true
			_ = g.Server.Config.Adopt(w.Settings()) // rejected settings are logged once the node has joined
			g.Server.SetRecoverer(waitingNode{w})
		}
		report(status)
	}
}

// Status implements session.Recoverer.
func (w waitingNode) Status(context.Context) (*session.ClusterStatus, error) {
	d := w.Topology()
	if d == nil {
		return nil, errors.New("this node no longer has any cluster state and is joining as a new member")
	}
	st := session.StatusOf(d)
	st.ApplyLocalView(false, func(topology.MemberNumber) bool { return false })
	addMissing(st, w.Missing())
	return st, nil
}

// requiredSettings returns the startup settings that must match across the cluster, because access control must not
// depend on which node a client connects to.
func (g *Gateway) requiredSettings() (pairs []string) {
	if pass := g.Server.Config.Value("requirepass"); pass != "" {
		pairs = append(pairs, "requirepass", pass)
	}
	return pairs
}

// joinError turns a password mismatch with the cluster into an actionable error. It returns other errors unchanged.
func joinError(err error) error {
	switch {
	case errors.Is(err, catalog.SettingDiffers):
		return errors.New("--requirepass does not match the cluster's password: omit the flag to use the cluster's password, or run CONFIG SET requirepass on any member to change it on all nodes")
	case errors.Is(err, catalog.SettingMissing):
		return errors.New("--requirepass is set, but the cluster has no password: omit the flag, or run CONFIG SET requirepass on any member to protect all nodes")
	}
	return err
}

// listenError turns a failure to listen on the peer port into an actionable error.
func listenError(bind string, c *ClusterConfig, err error) error {
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return fmt.Errorf("port %d is already in use: choose another port with --peer-port", c.PeerPort)
	case errors.Is(err, syscall.EADDRNOTAVAIL) && bind == c.Host:
		return fmt.Errorf("%s is not an address of this machine: if it is an external address, specify a local one with --bind, or use --bind 0.0.0.0", bind)
	}
	return fmt.Errorf("listen for peers on %s: %w", net.JoinHostPort(bind, strconv.Itoa(c.PeerPort)), err)
}

func isLoopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

// run registers the node's hooks with the cluster and starts applying catalog changes.
func (m *member) run() {
	g := m.g
	g.Server.Cluster = m
	defer m.warnConfigMismatch()
	m.Run(cluster.Hooks{
		TopologyChanged: g.ApplyTopology, Suspect: g.peers.Suspect, LeaseChanged: g.Server.RenewLease, Loads: m.shardLoads, Moves: m.moveProgress, RecoveryPoint: g.storage.durability.recovery.Handle,
		Stall:     g.Server.Stall,
		Functions: m.applyFunctions, ScriptsFlushed: g.Node.Env.Scripts.Flush, BeforeLeave: g.Server.DrainClients, Superseded: g.shutdown.stopSuperseded,
		Settings: func(pairs []string) {
			// If the cluster defines no users, or no value for a catalog-only setting, the defaults apply instead of
			// this node's startup values.
			pairs = slices.Concat(config.UserSettings(acl.Stored{}), config.Defaults(config.CatalogOnly), pairs)
			if err := g.Server.Config.Adopt(pairs); err != nil {
				g.log.Warn("cannot apply some cluster settings on this node", "error", err)
			}
		},
	})
}

// compare tells whoever has started the node if the cluster keeps another number of copies.
func (m *member) warnConfigMismatch() {
	if actual := m.g.Server.Config.Value("replication-factor"); m.replicationFactor != 0 && strconv.Itoa(m.replicationFactor) != actual {
		m.g.log.Warn("--replication-factor only applies when bootstrapping a cluster; use CONFIG SET replication-factor to change it", "replication_factor", actual)
	}
}

// shardLoads returns the size and load of the shards that are open on this node. Shards that are assigned here but not
// yet open are omitted, so the previous primary's last report stays in effect.
func (m *member) shardLoads() (loads []catalog.ShardLoad) {
	d := m.g.Node.Env.Topology.Load()
	for i, h := range m.g.Node.Env.Shards {
		if d.IsLocal(i) && h.RemotePrimary() == 0 {
			resident := h.Stats().Resident.Load()
			loads = append(loads, catalog.ShardLoad{Shard: i, Keys: h.Stats().Keys.Load(), Load: resident / catalog.LoadUnit, OpsPerSec: int64(m.g.Server.Samples.ShardRates.Rate(i))})
		}
	}
	return loads
}

// moveProgress returns the progress of this node's outgoing shard moves and full syncs.
func (m *member) moveProgress() (all []cluster.Move) {
	now := time.Now().UnixMilli()
	for _, v := range m.g.Moves() {
		all = append(all, cluster.Move{
			Shard: v.Shard, ID: v.ID, Phase: v.Phase, Age: now - v.Started, Keys: v.KeysSent, Bytes: v.Bytes, KeysLeft: v.KeysLeft,
		})
	}
	return append(all, m.g.storage.replication.SyncProgress()...)
}

// Status implements session.Cluster. The details that members report in their heartbeats come from the catalog leader,
// and are missing if the leader does not respond.
func (m *member) Status(ctx context.Context) (*session.ClusterStatus, error) {
	r, _ := m.Report(ctx)
	st := session.StatusOf(m.Topology())
	addReport(st, &r, time.Now().UnixMilli())
	if self := st.Node(st.Self); self != nil {
		self.Stall = m.g.Server.Stall().Description
	}
	st.ApplyLocalView(!m.g.Server.Fenced(), m.g.peers.Suspected)
	if !st.Quorum {
		addMissing(st, m.Missing())
	}
	st.Links, st.JoinCommand = m.Links(), m.joinCommand
	return st, nil
}

// JoinCommand implements session.Joinable.
func (m *member) JoinCommand() string { return m.joinCommand }

// addMissing records the missing nodes and their shards in st.
func addMissing(st *session.ClusterStatus, missing cluster.Missing) {
	st.Missing = &session.MissingStatus{Nodes: missing.Nodes, Shards: missing.Shards, Keys: missing.Keys}
	for i := range st.Nodes { // a new incarnation of a missing node may be running without its data
		if n := &st.Nodes[i]; slices.Contains(missing.Nodes, n.Name) && n.State != topology.Down.String() {
			n.State, n.Since = session.Unreachable, 0
		}
	}
}

// addReport merges the catalog leader's report into st.
func addReport(st *session.ClusterStatus, r *cluster.Report, now int64) {
	for i := range st.Shards {
		if i < len(r.Keys) && r.Keys[i] != cluster.Unknown {
			st.Shards[i].Keys = r.Keys[i]
		}
	}
	for _, h := range r.Heartbeats {
		if n := st.Node(h.Member); n != nil {
			n.LastHeartbeat, n.Stall = now-h.Age, h.Stall
		}
	}
	for i := range st.Nodes {
		st.Nodes[i].Keys = nodeKeyCount(st, st.Nodes[i].Number)
	}
	for _, m := range r.Plan {
		st.Planned = append(st.Planned, session.PlannedMove{Shard: m.Shard, From: m.From, To: m.To, Reason: m.Reason.String()})
	}
	for _, v := range r.Moves {
		if v.ID == 0 && v.Keys > 0 && v.Shard < len(st.Shards) {
			if n := st.Node(st.Shards[v.Shard].Primary); n != nil && len(n.Syncing) > 0 {
				n.SyncETA = max(n.SyncETA, now+v.Age*v.KeysLeft/v.Keys)
			}
		}
		for i := range st.Moves {
			if to := &st.Moves[i]; to.ID == v.ID {
				to.Phase, to.Started = v.Phase, now-v.Age
				to.Bytes, to.KeysSent, to.KeysLeft = v.Bytes, v.Keys, v.KeysLeft
			}
		}
	}
}

// nodeKeyCount returns the number of keys in the shards of node n, or session.Unknown if any shard's count is unknown.
func nodeKeyCount(st *session.ClusterStatus, n topology.MemberNumber) (keys int64) {
	for i := range st.Shards {
		switch s := &st.Shards[i]; {
		case s.Primary != n:
		case s.Keys == session.Unknown:
			return session.Unknown
		default:
			keys += s.Keys
		}
	}
	return keys
}

// Rebalance implements session.Cluster.
func (m *member) Rebalance(ctx context.Context) (int, error) { return m.Cluster.Rebalance(ctx) }

// Links implements session.Cluster.
func (m *member) Links() []session.PeerLink {
	var links []session.PeerLink
	for _, l := range m.g.peers.Links() {
		links = append(links, session.PeerLink{
			Peer: l.Peer, Inbound: l.Inbound, Up: l.Up, Since: l.Since, Unsent: l.Unsent, Allocated: l.Unsent,
		})
	}
	return links
}

// SetSettings changes cluster-wide settings, given as name-value pairs.
func (m *member) SetSettings(ctx context.Context, pairs ...string) error {
	return m.Cluster.SetSettings(ctx, pairs...)
}

// Membership returns a one-line description of the node's cluster, or "" if the node is standalone.
func (g *Gateway) Membership() string {
	if g.member == nil || g.member.isolated {
		return ""
	}
	d := g.member.Topology()
	gossip, _ := g.member.Ports()
	nodes := "1 node"
	if n := len(d.Members); n > 1 {
		nodes = fmt.Sprintf("%d nodes", n)
	}
	about := fmt.Sprintf("%s, %s; this node is %s", d.ClusterName, nodes, g.member.Name())
	if gossip != membership.DefaultPort { // --join assumes the default port
		about += fmt.Sprintf(", gossip port %d", gossip)
	}
	return about
}
