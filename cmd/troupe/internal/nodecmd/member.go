package nodecmd

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway"
)

// memberFlags holds the flags that configure cluster membership.
type memberFlags struct {
	server.ClusterConfig
	insecure           bool
	secret, secretFile string
	tlsDir             string
	cert, key, ca      string
	tlsName            string
	shards             int
	keyPatterns        string
}

func (m *memberFlags) add(f *pflag.FlagSet) {
	f.StringSliceVar(&m.Join, "join", nil,
		"comma-separated `addresses` of nodes to join\neach is host or host:gossip-port. All addresses of a host are "+
			"retried until one responds. Without a port, both this node's gossip port and 7946 are tried. By default "+
			"the node joins other nodes on this machine")
	f.IntVar(&m.Expect, "bootstrap-expect", 0, "bootstrap a cluster once `n` nodes are present\n"+
		"all of them need the same --join and n; 0 waits for an existing cluster")
	f.StringSliceVar(&m.Founders, "bootstrap-from", nil,
		"comma-separated `names` of the nodes that count for --bootstrap-expect\nnodes that are added with the same "+
			"flags then cannot bootstrap a second cluster while the first is down. By default all nodes count")
	f.StringVar(&m.Dir, "dir", "", "`directory` for data and cluster state\nboth survive restarts and crashes; "+
		"without it they last only as long as the process")
	f.BoolVar(&m.AllowEphemeral, "allow-ephemeral", false,
		"join without --dir although other data nodes have one\nthis node's share of the keys can then be lost when "+
			"the whole cluster stops")
	f.StringVar(&m.Cluster, "cluster", "troupe", "cluster `name`; nodes with a different cluster name are ignored")
	f.StringVar(&m.Name, "name", "", "`name` of this node (default: its address and port)")
	f.StringVar(&m.Zone, "zone", "", "`name` of this node's rack or data center; shards are spread across zones")
	f.IntVar(&m.shards, "shards", 0,
		"initial `number` of shards in a new cluster, 1 to 1024 (default: 16 to 256, depending on --io-threads)\n"+
			"shards split as the cluster and its data grow")
	f.StringVar(&m.keyPatterns, "key-patterns", "",
		"space-separated key `patterns` of a new cluster, such as 'bull:*:'\nthe matching part of a key acts as its "+
			"hash tag. TROUPE KEY-PATTERN changes them later")
	f.IntVar(&m.ReplicationFactor, "replication-factor", 0,
		fmt.Sprintf("`number` of nodes that store each key in a new cluster, including the primary, 1 to %d "+
			"(default: %d)\nCONFIG SET replication-factor changes it later", topology.MaxReplicationFactor,
			topology.DefaultReplicationFactor))
	f.BoolVar(&m.Witness, "witness", false,
		"vote without storing keys\nwith a witness on a third machine, a two-node cluster survives the loss of "+
			"either node. A witness uses about 15 MB and forwards client commands like any other node")
	f.BoolVar(&m.Isolated, "isolated", false, "run as a cluster of one node, which opens no ports for other nodes")
	cli.SetSection(f, "Cluster", "cluster", "join", "bootstrap-expect", "bootstrap-from", "name", "zone", "dir",
		"allow-ephemeral", "shards", "key-patterns", "replication-factor", "witness", "isolated")

	f.StringVar(&m.Host, "advertise", "", "`address` at which this node is reachable\n"+
		"used by both nodes and clients; the default is the first --bind address")
	f.IntVar(&m.GossipPort, "gossip-port", 0, "`port` for gossip, UDP and TCP (default: --port + 1567, so 7946)")
	f.IntVar(&m.ActorPort, "actor-port", 0, "`port` for control messages (default: --port + 2230, so 8609)")
	f.IntVar(&m.PeerPort, "peer-port", 0, "`port` for data between nodes (default: --port + 2350, so 8729)")
	cli.SetSection(f, "Node-to-node addresses", "advertise", "gossip-port", "actor-port", "peer-port")

	f.StringVar(&m.secretFile, "cluster-secret-file", "",
		"`file` with the secret shared by all nodes of the cluster\n"+
			"it must be accessible only to its owner. The default is ~/.troupe/cluster.secret, which is created on "+
			"first use, or cluster.secret in --dir if there is no writable home directory. The file is reloaded when "+
			"it changes, and holds a second secret on a second line during a rotation")
	f.StringVar(&m.secret, "cluster-secret", "", "cluster `secret`, instead of a file; at least 16 characters, "+
		"such as the output of openssl rand -base64 32")
	cli.SetSection(f, "Node-to-node authentication", "cluster-secret-file", "cluster-secret")

	f.StringVar(&m.cert, "tls-cert", "",
		"PEM `file` with this node's certificate; it must cover --advertise and, if that is a name, its IP address")
	f.StringVar(&m.key, "tls-key", "", "PEM `file` with the certificate's private key")
	f.StringVar(&m.ca, "tls-ca", "",
		"PEM `file` with the CA that signed all node certificates; the TLS files are reloaded when they change")
	f.StringVar(&m.tlsName, "tls-name", "", "`name` to verify in node certificates instead of each node's address\n"+
		"use it when addresses change, as with Kubernetes pods")
	f.BoolVar(&m.insecure, "insecure", false,
		"do not encrypt traffic between nodes\nnodes still authenticate with the cluster secret. Use it only on a "+
			"network where the traffic cannot be read or modified")
	cli.SetSection(f, "Node-to-node TLS", "tls-cert", "tls-key", "tls-ca", "tls-name", "insecure")
}

var errTLSRequired = errors.New("nodes that communicate over a network need --tls-cert, --tls-key and --tls-ca, or " +
	"--tls-dir with a directory created by `troupe cert`; on a trusted network, pass --insecure instead")

// apply builds the node's cluster configuration from the flags.
func (m *memberFlags) apply(cfg *server.Config, cmd *cobra.Command) error {
	if cmd.Flags().Changed("shards") && m.shards == 0 {
		return fmt.Errorf("--shards 0: must be between 1 and %d", topology.MaxShards)
	}
	cfg.Shards, cfg.Progress = m.shards, cli.StartupReporter(cmd.OutOrStdout(), time.Now)
	patterns, err := topology.NewKeyPatterns(strings.Fields(m.keyPatterns)...)
	if err != nil {
		return fmt.Errorf("--key-patterns: %w", err)
	}
	cfg.KeyPatterns = patterns
	binds, err := gateway.BindAddresses(network.OS{}, cfg.Bind)
	if err := cmp.Or(err, m.resolveTLSFiles(cfg)); err != nil {
		return err
	}
	cfg.ClientFiles = clientFiles(cfg, m.tlsDir)
	if m.Isolated {
		m.Host, cfg.Cluster = "", &m.ClusterConfig
		return cmp.Or(m.checkIsolated(), m.check())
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
			return fmt.Errorf("--bind %s: also set --advertise to the address at which other nodes can reach this node",
				cfg.Bind)
		}
		// Accept clients from anywhere, but nodes only from this machine.
		c.Host, ip = "127.0.0.1", net.IPv4(127, 0, 0, 1)
	}
	if c.TLS, err = m.nodeTLS(cfg); err != nil {
		return err
	}
	loopback := c.Host == "localhost" || ip != nil && ip.IsLoopback()
	if !loopback && !m.insecure && c.TLS == nil {
		return errTLSRequired
	}
	c.JoinOptions = JoinOptions(cmd.Flags(), loopback)
	cfg.Cluster = &c
	// Setting both --gossip-port and --join turns off discovery by other nodes on this machine.
	c.Discoverable = len(c.Join) == 0 || !cmd.Flags().Changed("gossip-port")
	c.Secret, err = m.loadSecret(cmd.Flags())
	return err
}
