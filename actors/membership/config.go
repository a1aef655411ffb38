package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/serf/serf"
	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/actors/nodeauth"
)

const (
	// DefaultPort is the gossip port of a node that uses the default client port.
	DefaultPort = 7946
	// PortSpan is the number of discovery ports, which nodes on the same machine use to find each other.
	PortSpan = 48
	// DiscoveryPort is the first discovery port. The range ends just below DefaultPort, where the gossip ports begin.
	DiscoveryPort = DefaultPort - PortSpan

	// maxNameLength limits the names of nodes, clusters and zones, because a node's tags must fit in serf's 512-byte
	// limit.
	maxNameLength = 64
	// hexIDLength is the number of hexadecimal digits in a node or cluster ID.
	hexIDLength = 40
)

// Config configures a node's participation in gossip.
type Config struct {
	Network network.Network
	// Name is the node's name, which must be unique in the cluster. It may contain letters, digits, '-', '.' and '_'.
	Name string
	// Bind is the address to listen on, or "" for loopback only. Port is the gossip port, or 0 for the first free port
	// starting at BasePort.
	Bind string
	Port int
	// BasePort is the first discovery port, or 0 for DiscoveryPort.
	BasePort int
	// Discoverable makes a node with a fixed Port also listen on the next free discovery port, on loopback, so that
	// other nodes on this machine find it.
	Discoverable bool
	// Advertise is the host or host:port that other nodes use to reach this node. It defaults to the listening address,
	// and is required if the node listens on all interfaces.
	Advertise string
	// Secret authenticates connections and encrypts all gossip.
	Secret nodeauth.Secret
	// OnRejection, if set, is called when a seed or a known member turns out to have another secret. It must not block.
	OnRejection func(addr string, err error)
	// Cluster is the cluster's name. ClusterID is its ID, or "" if that is not yet known.
	Cluster, ClusterID string
	// ID is the node ID. Incarnation changes every time the process starts.
	ID          string
	Incarnation uint64
	// The ports and zone that are advertised to other nodes.
	ClientPort, ActorPort, PeerPort int
	Zone                            string

	// Witness prevents this node from bootstrapping a cluster, because it stores no data.
	Witness bool

	Logger *slog.Logger
	// OnChange receives the full member list after each change. Calls come in order from a single goroutine, and may
	// skip intermediate states. It must not call Shutdown.
	OnChange func([]Member)
	Timing   Timing

	discoveryPort int // set by Start; 0 if the node listens only on its gossip port
}

// Timing holds the intervals that tests shorten. Zero values select the defaults.
type Timing struct {
	// Reap is how long a member is remembered after it fails or leaves. ReapInterval is how often expired members are
	// removed.
	Reap, ReapInterval time.Duration
	// Rejoin is the interval between attempts to contact known members that are not alive.
	Rejoin time.Duration
	// DiscoveryTimeout is how long local discovery waits for a valid response from an open port before it concludes
	// that the listener is not a node.
	DiscoveryTimeout time.Duration
}

const (
	// The probe and suspicion settings mark a dead member as failed in about a second, but give a member that paused
	// for half a second time to refute the suspicion.
	probeInterval    = 200 * time.Millisecond
	probeTimeout     = 100 * time.Millisecond
	suspicionMult    = 4
	suspicionMaxMult = 2
	gossipInterval   = 100 * time.Millisecond
	// awarenessMax limits how much an unhealthy node slows down its own failure detection.
	awarenessMax = 4
	// syncInterval is the time between full state exchanges with another member.
	syncInterval = 10 * time.Second
	// networkTimeout limits a DNS lookup, a dial, and a state exchange over TCP.
	networkTimeout = 3 * time.Second
	// broadcastTimeout and leavePropagation limit the duration of Leave and SetClusterID.
	broadcastTimeout = time.Second
	leavePropagation = 300 * time.Millisecond
	// bindTimeout is how long to wait for a configured port to become free. The previous process may still hold the
	// port, or another node may have reserved it while bootstrapping a cluster.
	bindTimeout = 2 * time.Second
)

func (t Timing) withDefaults() Timing {
	return Timing{
		Reap:             cmp.Or(t.Reap, 24*time.Hour),
		ReapInterval:     cmp.Or(t.ReapInterval, 15*time.Second),
		Rejoin:           cmp.Or(t.Rejoin, 5*time.Second),
		DiscoveryTimeout: cmp.Or(t.DiscoveryTimeout, 2*time.Second),
	}
}

// withDefaults validates the configuration and returns a copy with defaults filled in.
func (c Config) withDefaults() (Config, error) {
	c.Timing = c.Timing.withDefaults()
	c.Bind = cmp.Or(c.Bind, "127.0.0.1")
	c.BasePort = cmp.Or(c.BasePort, DiscoveryPort)
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	var err error
	if c.Bind, err = c.resolveOne(c.Bind); err != nil {
		return c, fmt.Errorf("listen address: %w", err)
	}
	switch {
	case !IsValidName(c.Name):
		return c, fmt.Errorf("node name %q: %w", c.Name, ErrInvalidName)
	case !IsValidName(c.Cluster):
		return c, fmt.Errorf("cluster name %q: %w", c.Cluster, ErrInvalidName)
	case c.Zone != "" && !IsValidName(c.Zone):
		return c, fmt.Errorf("zone %q: %w", c.Zone, ErrInvalidName)
	case !isHexID(c.ID):
		return c, fmt.Errorf("invalid node ID %q: want %d hexadecimal digits", c.ID, hexIDLength)
	case c.ClusterID != "" && !isHexID(c.ClusterID):
		return c, fmt.Errorf("invalid cluster ID %q: want %d hexadecimal digits", c.ClusterID, hexIDLength)
	case c.Port < 0 || c.Port > 65535 || c.BasePort < 1 || c.BasePort+PortSpan > 65536:
		return c, fmt.Errorf("invalid port %d", c.Port)
	}
	return c, nil
}

// ErrInvalidName is the error for a name that IsValidName rejects.
var ErrInvalidName = errors.New("must be 1 to 64 letters, digits, '-', '.' or '_'")

// IsValidName reports whether s is a valid name for a node, cluster or zone.
func IsValidName(s string) bool {
	if s == "" || len(s) > maxNameLength {
		return false
	}
	for _, r := range s {
		switch {
		case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r >= '0' && r <= '9', r == '-', r == '.', r == '_':
		default:
			return false
		}
	}
	return true
}

func isHexID(s string) bool {
	return len(s) == hexIDLength && strings.Trim(s, "0123456789abcdef") == ""
}

// resolveOne resolves host to a single IP address.
func (c *Config) resolveOne(host string) (string, error) {
	if ip := net.ParseIP(host); ip != nil {
		return host, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), networkTimeout)
	defer cancel()
	ips, err := c.Network.LookupIP(ctx, host)
	if err != nil {
		return "", fmt.Errorf("resolve %q: %w", host, err)
	}
	return ips[0].String(), nil
}

// serfConfig returns the serf configuration for a node that listens on transport.
func (c Config) serfConfig(port int, transport memberlist.Transport, logger *log.Logger) (*serf.Config, error) {
	conf := serf.DefaultConfig()
	conf.Init()
	conf.NodeName = c.Name
	conf.Logger = logger
	conf.LogOutput = nil
	conf.BroadcastTimeout = broadcastTimeout
	conf.LeavePropagateDelay = leavePropagation
	conf.ReapInterval = c.Timing.ReapInterval
	conf.ReconnectTimeout = c.Timing.Reap
	conf.TombstoneTimeout = c.Timing.Reap
	// This package reconnects to missing members itself, because it knows more addresses than serf does. Name conflict
	// resolution is off because serf would stop one of the nodes.
	conf.ReconnectInterval = 24 * time.Hour
	conf.EnableNameConflictResolution = false
	conf.DisableCoordinates = true

	m := conf.MemberlistConfig
	m.Transport = transport
	m.Logger = logger
	m.LogOutput = nil
	m.BindAddr, m.BindPort = c.Bind, port
	m.AdvertisePort = port
	m.ProbeInterval, m.ProbeTimeout = probeInterval, probeTimeout
	m.SuspicionMult, m.SuspicionMaxTimeoutMult = suspicionMult, suspicionMaxMult
	m.AwarenessMaxMultiplier = awarenessMax
	m.GossipInterval = gossipInterval
	m.PushPullInterval = syncInterval
	m.TCPTimeout = networkTimeout
	m.GossipToTheDeadTime = min(m.GossipToTheDeadTime, c.Timing.Reap)
	// Let another address reclaim a failed member's name immediately, because a restarted process may get different
	// ports.
	m.DeadNodeReclaimTime = time.Nanosecond
	m.EnableCompression = false // Member lists are small.
	if c.Advertise == "" {
		return conf, nil
	}
	host, portText, err := net.SplitHostPort(c.Advertise)
	if err != nil {
		host, portText = c.Advertise, strconv.Itoa(port)
	}
	if m.AdvertiseAddr, err = c.resolveOne(strings.Trim(host, "[]")); err != nil {
		return nil, fmt.Errorf("advertise address: %w", err)
	}
	if m.AdvertisePort, err = strconv.Atoi(portText); err != nil || m.AdvertisePort < 1 || m.AdvertisePort > 65535 {
		return nil, fmt.Errorf("advertise address %q has an invalid port", c.Advertise)
	}
	return conf, nil
}
