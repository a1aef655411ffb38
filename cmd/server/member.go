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

	"github.com/troupedb/troupe/actors/auth"
	"github.com/troupedb/troupe/actors/membership"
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

// ClusterConfig is how a node takes part in a cluster.
type ClusterConfig struct {
	Name, Cluster, Zone string
	// Host is the address at which other nodes, and clients, reach this one.
	Host                            string
	PeerPort, GossipPort, ActorPort int
	Dir                             string
	Join                            []string
	Expect                          int
	ReplicationFactor               int // of each key, in a cluster that this node founds; 0: as many as usual
	Witness                         bool
	Discoverable                    bool // see cluster.Options
	Secret                          auth.Secret
	TLS                             *transport.TLS
	// Isolated makes the node a cluster of its own, which is how a standalone node keeps a log and a catalog in Dir.
	Isolated bool
	// JoinOptions are the flags, besides --cluster and --join, that the suggested command for a new node needs.
	JoinOptions []string
}

// member is the part of a gateway that is in a cluster.
type member struct {
	g *Gateway
	*cluster.Cluster
	peerListener      *net.TCPListener
	joinCommand       string
	replicationFactor int // that it was started with, 0: it was not told
	dir               string
	isolated          bool
}

// answerAfter is how long a node may take to join before it answers clients that it is
// not ready. Most are faster, and their first clients need not try twice.
const loadingReplyDelay = 700 * time.Millisecond

// enter makes the node a member, if it is to be in a cluster, and reads what a cluster begins with that it founds. If
// that takes long, clients are served meanwhile, with the reason.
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
			if err := g.listeners.serve(g); err != nil {
				cancel()
				return false, errors.Join(err, <-joined)
			}
			accepting = true
		case <-shutdownRequested: // a client has said SHUTDOWN
			shutdownRequested = nil
			cancel()
		}
	}
}

// joinCluster makes the node a member, before it has shards: how many there are, the
// cluster decides.
func (g *Gateway) joinCluster(ctx context.Context, cfg *Config) error {
	c := cfg.Cluster
	bind := g.listeners.internalHost(cfg)
	if ip := net.ParseIP(bind); ip != nil && ip.IsLoopback() != isLoopback(c.Host) {
		bind = c.Host // clients are served elsewhere than where the nodes speak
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
			ClusterModePort: g.listeners.clusterModeAddr.Port, ConsolePort: int(g.Server.Ports.Console.Load()),
			Announced: config.AnnouncedAddress(g.Server.Config),
		},
		ClientPort: g.listeners.clientAddr.Port, PeerPort: l.Addr().(*net.TCPAddr).Port, GossipPort: c.GossipPort, ActorPort: c.ActorPort,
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

// founding are the settings of a cluster that the node founds, beyond what the node itself was started with.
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

// waiting is a node that waits for the other members of its cluster.
type waitingNode struct{ cluster.PendingNode }

// waits lets operators see whom the node waits for, and make it go on without them. The cluster's password holds already.
func (g *Gateway) joinProgress(report func(string)) func(cluster.PendingNode, string) {
	known := false
	return func(w cluster.PendingNode, status string) {
		if !known && w.Topology() != nil {
			known = true
			_ = g.Server.Config.Adopt(w.Settings()) // what it does not take, it says when it is a member
			g.Server.SetRecoverer(waitingNode{w})
		}
		report(status)
	}
}

// Status implements session.Recoverer.
func (w waitingNode) Status(context.Context) (*session.ClusterStatus, error) {
	d := w.Topology()
	if d == nil {
		return nil, errors.New("this node does not know the cluster any more, and joins it anew")
	}
	st := session.StatusOf(d)
	st.ApplyLocalView(false, func(topology.MemberNumber) bool { return false })
	addMissing(st, w.Missing())
	return st, nil
}

// shared are the settings that the node was started with and that can only be those of
// the whole cluster: what protects the data must not depend on the node that is asked.
func (g *Gateway) requiredSettings() (pairs []string) {
	if pass := g.Server.Config.Value("requirepass"); pass != "" {
		pairs = append(pairs, "requirepass", pass)
	}
	return pairs
}

// joinError says what to do about a cluster that is protected in another way.
func joinError(err error) error {
	switch {
	case errors.Is(err, catalog.SettingDiffers):
		return errors.New("the cluster has another password than --requirepass: leave that flag out, and this node takes the cluster's; " +
			"to change it on all nodes, say CONFIG SET requirepass to one of them")
	case errors.Is(err, catalog.SettingMissing):
		return errors.New("the cluster has no password, and this node has --requirepass: leave that flag out; " +
			"to protect all nodes, say CONFIG SET requirepass to one of them")
	}
	return err
}

// listenError says what to do about an address that cannot be had.
func listenError(bind string, c *ClusterConfig, err error) error {
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return fmt.Errorf("port %d is taken: give another one with --peer-port", c.PeerPort)
	case errors.Is(err, syscall.EADDRNOTAVAIL) && bind == c.Host:
		return fmt.Errorf("%s is no address of this machine: if others reach it at that one, give its own with --bind, or --bind 0.0.0.0", bind)
	}
	return fmt.Errorf("listen for other nodes on %s: %w", net.JoinHostPort(bind, strconv.Itoa(c.PeerPort)), err)
}

func isLoopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

// run makes the node follow the cluster.
func (m *member) run() {
	g := m.g
	g.Server.Cluster = m
	defer m.warnConfigMismatch()
	m.Run(cluster.Hooks{
		TopologyChanged: g.ApplyTopology, Suspect: g.peers.Suspect, LeaseChanged: g.Server.RenewLease, Loads: m.shardLoads, Moves: m.moveProgress, RecoveryPoint: g.storage.durability.recovery.Handle,
		Stall:     g.Server.Stall,
		Functions: m.applyFunctions, ScriptsFlushed: g.Node.Env.Scripts.Flush, BeforeLeave: g.Server.DrainClients, Superseded: g.shutdown.stopSuperseded,
		Settings: func(pairs []string) {
			// Where the cluster has no users, or no value for a setting that only the catalog obeys, the defaults are in
			// force and not what this node was started with.
			pairs = slices.Concat(config.UserSettings(acl.Stored{}), config.Defaults(config.CatalogOnly), pairs)
			if err := g.Server.Config.Adopt(pairs); err != nil {
				g.log.Warn("the cluster has settings that this node does not take", "error", err)
			}
		},
	})
}

// compare tells whoever has started the node if the cluster keeps another number of copies.
func (m *member) warnConfigMismatch() {
	if actual := m.g.Server.Config.Value("replication-factor"); m.replicationFactor != 0 && strconv.Itoa(m.replicationFactor) != actual {
		m.g.log.Warn("--replication-factor counts where a cluster is founded: CONFIG SET replication-factor changes it in this one", "replication_factor", actual)
	}
}

// loads says what is in the shards that this node has, and of which it has counted
// the keys: of one that is about to come its last owner's word counts.
func (m *member) shardLoads() (loads []catalog.ShardLoad) {
	d := m.g.Node.Env.Topology.Load()
	for i, h := range m.g.Node.Env.Shards {
		if d.IsLocal(i) && h.RemotePrimary() == 0 {
			resident := h.Engine.Resident.Load()
			loads = append(loads, catalog.ShardLoad{Shard: i, Keys: h.Engine.Keys.Load(), Load: resident / catalog.LoadUnit, OpsPerSec: int64(m.g.Server.Samples.ShardRates.Rate(i))})
		}
	}
	return loads
}

// moves says how far the shards are that this node moves or copies to others.
func (m *member) moveProgress() (all []cluster.Move) {
	now := time.Now().UnixMilli()
	for _, v := range m.g.Moves() {
		all = append(all, cluster.Move{
			Shard: v.Shard, ID: v.ID, Phase: v.Phase, Age: now - v.Started, Keys: v.KeysSent, Bytes: v.Bytes, KeysLeft: v.KeysLeft,
		})
	}
	return append(all, m.g.storage.replication.SyncProgress()...)
}

// Status implements session.Cluster. What members say of themselves the catalog's
// leader knows, and if it does not answer, nobody.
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

// miss puts into a status who is missing.
func addMissing(st *session.ClusterStatus, missing cluster.Missing) {
	st.Missing = &session.MissingStatus{Nodes: missing.Nodes, Shards: missing.Shards, Keys: missing.Keys}
	for i := range st.Nodes { // another process of one may be there, without its data
		if n := &st.Nodes[i]; slices.Contains(missing.Nodes, n.Name) && n.State != topology.Down.String() {
			n.State, n.Since = session.Unreachable, 0
		}
	}
}

// fill puts a report into a status.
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

// keysOf returns how many keys the shards of a node have.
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

// SetSettings sets settings of the whole cluster.
func (m *member) SetSettings(ctx context.Context, pairs ...string) error {
	return m.Cluster.SetSettings(ctx, pairs...)
}

// Membership says in a few words which cluster the node is in, "" if in none.
func (g *Gateway) Membership() string {
	if g.member == nil || g.member.isolated {
		return ""
	}
	d := g.member.Topology()
	gossip, _ := g.member.Ports()
	nodes := "the first node"
	if n := len(d.Members); n > 1 {
		nodes = fmt.Sprintf("%d nodes", n)
	}
	about := fmt.Sprintf("%s, %s; this one is %s", d.ClusterName, nodes, g.member.Name())
	if gossip != membership.DefaultPort { // which --join does not need to be told
		about += fmt.Sprintf(", gossip port %d", gossip)
	}
	return about
}
