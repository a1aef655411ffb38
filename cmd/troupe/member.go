package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/cmd/server"
)

// memberFlags say how a node takes part in a cluster.
type memberFlags struct {
	server.ClusterConfig
	isolated, insecure bool
	secret, secretFile string
	tlsDir             string
	cert, key, ca      string
	tlsName            string
	shards             int
}

func (m *memberFlags) add(f *pflag.FlagSet) {
	f.StringSliceVar(&m.Join, "join", nil, "`addresses` of nodes to join, with commas\nhost or host:gossip-port; all addresses of a host "+
		"are tried, again and again, until one answers; without a port, this node's own gossip port and 7946; none: the nodes on this machine")
	f.IntVar(&m.Expect, "bootstrap-expect", 0, "found a cluster once `n` nodes are there\nall of which are told the same --join and n; "+
		"0: wait until there is a cluster to join")
	f.StringVar(&m.Dir, "dir", "", "`folder` for its data and its place in the cluster\nboth are there again when it is started again, "+
		"also after a crash; none: both end with the process")
	f.StringVar(&m.Cluster, "cluster", "troupe", "`name` of the cluster; nodes of other names are left alone")
	f.StringVar(&m.Name, "name", "", "the node's own `name` in the cluster (its address and port)")
	f.StringVar(&m.Zone, "zone", "", "where the node is, a `name` of a rack or a data centre; shards are spread over zones")
	f.IntVar(&m.shards, "shards", server.DefaultShards, "`number` of shards of a cluster that this node founds, 1 to 1024; it never changes\n"+
		"no more nodes than that can have keys; with --bootstrap-expect the default is at least four for each node")
	f.IntVar(&m.ReplicationFactor, "replication-factor", 0, fmt.Sprintf("`number` of nodes that keep each key, 1 to %d, in a cluster that this node founds (%d)\n"+
		"CONFIG SET replication-factor changes it", topology.MaxReplicationFactor, topology.DefaultReplicationFactor))
	f.BoolVar(&m.Witness, "witness", false, "keep no keys, and vote\nwith a witness on any third machine either of two nodes may die, and the "+
		"other one serves all keys; it takes about 15 MB, and forwards what clients ask it for, as any node does")
	f.BoolVar(&m.isolated, "isolated", false, "run as a standalone node: join no cluster, and let no node join")
	setSection(f, "Cluster", "cluster", "join", "bootstrap-expect", "name", "zone", "dir", "shards", "replication-factor", "witness", "isolated")

	f.StringVar(&m.Host, "advertise", "", "`address` at which others reach this node\nother nodes, and clients; without it the first of --bind")
	f.IntVar(&m.GossipPort, "gossip-port", 0, "`port` of gossip, UDP and TCP (--port + 1567, so 7946)")
	f.IntVar(&m.ActorPort, "actor-port", 0, "`port` of messages that steer the cluster (--port + 2230, so 8609)")
	f.IntVar(&m.PeerPort, "peer-port", 0, "`port` of data between nodes (--port + 2350, so 8729)")
	setSection(f, "Addresses between nodes", "advertise", "gossip-port", "actor-port", "peer-port")

	f.StringVar(&m.secretFile, "cluster-secret-file", "", "`file` with the secret that all nodes of the cluster share\n"+
		"only its owner may have access. The default is ~/.troupe/cluster.secret, which is created on first use; "+
		"a user without a writable home directory gets cluster.secret in --dir")
	f.StringVar(&m.secret, "cluster-secret", "", "the `secret` itself, at least 16 characters (openssl rand -base64 32)")
	setSection(f, "Authentication between nodes", "cluster-secret-file", "cluster-secret")

	f.StringVar(&m.cert, "tls-cert", "", "PEM `file` with this node's certificate, for its --advertise (if that is a name, for its address, too)")
	f.StringVar(&m.key, "tls-key", "", "PEM `file` with its private key")
	f.StringVar(&m.ca, "tls-ca", "", "PEM `file` with the authority that has signed the certificates of all nodes; files that are replaced "+
		"are read again")
	f.StringVar(&m.tlsName, "tls-name", "", "`name` that the certificates of all nodes are for, in place of their addresses\nfor nodes whose addresses change, such as pods")
	f.BoolVar(&m.insecure, "insecure", false, "do not encrypt traffic between nodes\n"+
		"nodes still prove the cluster secret; use it only where nobody else can read or change that traffic")
	setSection(f, "Encryption between nodes", "tls-cert", "tls-key", "tls-ca", "tls-name", "insecure")
}

var errTLSRequired = errors.New("nodes that speak over a network need --tls-cert, --tls-key and --tls-ca, " +
	"or --tls-dir with a folder that `troupe cert` makes; or give --insecure, if nobody else can read the traffic")

// apply makes the node's configuration of the flags.
func (m *memberFlags) apply(cfg *server.Config, cmd *cobra.Command) error {
	cfg.Shards, cfg.Progress = m.shards, startupReporter(cmd.OutOrStdout(), time.Now)
	if !cmd.Flags().Changed("shards") {
		cfg.Shards = server.ShardsFor(m.Expect)
	}
	binds, err := server.BindAddresses(cfg.Bind)
	if err := cmp.Or(err, m.resolveTLSFiles(cfg)); err != nil {
		return err
	}
	cfg.ClientFiles = clientFiles(cfg, m.tlsDir)
	if m.isolated {
		if err := m.checkIsolated(); err != nil || m.Dir == "" || cfg.Dump.NoLog {
			return err
		}
		// The log depends on the catalog, so a durable standalone node is a cluster of one. Its ports for other nodes stay
		// on the loopback interface.
		m.Isolated, m.Host = true, "127.0.0.1"
	}
	if err := m.check(); err != nil {
		return err
	}
	c := m.ClusterConfig
	if c.Host == "" {
		c.Host = binds[0]
	}
	ip := net.ParseIP(c.Host)
	if ip != nil && ip.IsUnspecified() {
		if len(c.Join) > 0 {
			return fmt.Errorf("--bind %s: give --advertise, the address at which the other nodes reach this one", cfg.Bind)
		}
		c.Host, ip = "127.0.0.1", net.IPv4(127, 0, 0, 1) // clients from everywhere, nodes on this machine
	}
	if m.cert != "" || m.key != "" || m.ca != "" {
		if err := m.checkTLSFiles(); err != nil {
			return err
		}
		if c.TLS, err = transport.LoadTLS(m.cert, m.key, m.ca); err != nil {
			return fmt.Errorf("--tls-cert, --tls-key, --tls-ca: %w", err)
		}
		c.TLS.Name = m.tlsName
		cfg.PeerTLS = &server.PeerTLS{Client: c.TLS.ClientConfig, Server: c.TLS.ServerConfig()}
	}
	loopback := c.Host == "localhost" || ip != nil && ip.IsLoopback()
	if !loopback && !m.insecure && c.TLS == nil {
		return errTLSRequired
	}
	c.JoinOptions = m.joinOptions(loopback)
	cfg.Cluster = &c
	if c.Isolated { // It keeps the zero Secret, which no other process can prove.
		return nil
	}
	// A node that is told both its gossip port and whom to join does not take part in local discovery.
	c.Discoverable = len(c.Join) == 0 || !cmd.Flags().Changed("gossip-port")
	c.Secret, err = m.loadSecret(cmd.Flags())
	return err
}

const (
	// startupQuiet is how long a start may take without a word.
	startupQuietPeriod = time.Second
	// startupAgain is how often the same is said again: that it still goes on.
	startupRepeatInterval = 15 * time.Second
	// startupPause is the least time between two things that are said.
	startupMinInterval = time.Second
)

// startup tells a person what a node waits for, once that takes longer than a start
// usually does, and every so often that it still does.
func startupReporter(w io.Writer, now func() time.Time) func(string) {
	began := now()
	var last, since time.Time
	lastMessage := ""
	return func(what string) {
		at := now()
		switch {
		case at.Sub(began) < startupQuietPeriod || at.Sub(last) < startupMinInterval:
		case what != lastMessage:
			lastMessage, since, last = what, at, at
			fmt.Fprintf(w, "Starting: %s\n", what)
		case at.Sub(last) >= startupRepeatInterval:
			last = at
			fmt.Fprintf(w, "Starting, for %.0f s now: %s\n", at.Sub(since).Seconds(), what)
		}
	}
}
