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
	"github.com/troupedb/troupe/actors/auth"
)

const (
	// DefaultPort is the gossip port of a node that has the default client port.
	DefaultPort = 7946
	// PortSpan is the number of discovery ports, at which the nodes on one machine look for each other.
	PortSpan = 48
	// DiscoveryPort is the first of them. They end below DefaultPort, where the gossip ports of such nodes begin.
	DiscoveryPort = DefaultPort - PortSpan

	// maxName bounds the names of nodes, clusters and zones: what a node says of
	// itself must fit the 512 bytes that serf has for it.
	maxNameLength = 64
	// hexID is the length of the identities of nodes and clusters.
	hexIDLength = 40
)

// Config is how a node takes part.
type Config struct {
	// Name is the node's name, its own in the cluster: letters, digits, '-', '.' and '_'.
	Name string
	// Bind is the address to listen on, "": loopback only. Port is the gossip port,
	// 0: the next free one from BasePort on.
	Bind string
	Port int
	// BasePort is the first discovery port, or 0 for DiscoveryPort.
	BasePort int
	// Discoverable makes a node with a fixed Port also listen on the next free discovery port, on loopback, so that
	// other nodes on this machine find it.
	Discoverable bool
	// Advertise is host or host:port at which others reach this node, "": where it listens.
	Advertise string
	// Secret authenticates connections, and encrypts all gossip.
	Secret auth.Secret
	// Cluster is the cluster's name, ClusterID its identity, "": not known yet.
	Cluster, ClusterID string
	// ID is the node's identity, Incarnation another at each start of the process.
	ID          string
	Incarnation uint64
	// What else others are told.
	ClientPort, ActorPort, PeerPort int
	Zone                            string

	// Isolated: this node joins nobody, and nobody joins it.
	Isolated bool
	// Witness: this node founds no cluster, as it keeps no data.
	Witness bool

	Logger *slog.Logger
	// OnChange is given the whole list whenever it has changed, the newest only, in
	// order, always from the same goroutine. It must not call Shutdown.
	OnChange func([]Member)
	Timing   Timing

	discoveryPort int // set by Start; 0 if the node listens only on its gossip port
}

// Timing is what tests shorten. Zero values stand for what a node uses.
type Timing struct {
	// Reap is how long a failed or left member is remembered, ReapEvery how often
	// that is looked at.
	Reap, ReapInterval time.Duration
	// Rejoin is how often known members that are not alive are called.
	Rejoin time.Duration
	// Patience is how long a port that answers nothing sensible may be a node that
	// is only slow, when nodes on one machine look for each other.
	DiscoveryTimeout time.Duration
}

const (
	// probeInterval, probeTimeout and the suspicion below make a dead member failed
	// in about a second, while one that stood still for half a second is in time to
	// deny it.
	probeInterval    = 200 * time.Millisecond
	probeTimeout     = 100 * time.Millisecond
	suspicionMult    = 4
	suspicionMaxMult = 2
	gossipInterval   = 100 * time.Millisecond
	// awarenessMax bounds how much slower a node judges that is itself in trouble.
	awarenessMax = 4
	// syncInterval is between exchanges of all that is known with one member.
	syncInterval = 10 * time.Second
	// streamTimeout bounds connecting, and an exchange over a stream.
	streamTimeout = 3 * time.Second
	// broadcastTimeout and leavePropagation bound Leave, and SetClusterID.
	broadcastTimeout = time.Second
	leavePropagation = 300 * time.Millisecond
	// bindPatience is how long a port that was asked for may still be somebody
	// else's: the process before, or a node that holds it while it founds a cluster.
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

// complete checks the configuration and fills in what was left out.
func (c Config) withDefaults() (Config, error) {
	c.Timing = c.Timing.withDefaults()
	c.Bind = cmp.Or(c.Bind, "127.0.0.1")
	c.BasePort = cmp.Or(c.BasePort, DiscoveryPort)
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	var err error
	if c.Bind, err = resolveOne(c.Bind); err != nil {
		return c, fmt.Errorf("the address to listen on: %w", err)
	}
	switch {
	case !IsValidName(c.Name):
		return c, fmt.Errorf("the node's name %q: %w", c.Name, ErrInvalidName)
	case !IsValidName(c.Cluster):
		return c, fmt.Errorf("the cluster's name %q: %w", c.Cluster, ErrInvalidName)
	case c.Zone != "" && !IsValidName(c.Zone):
		return c, fmt.Errorf("the zone %q: %w", c.Zone, ErrInvalidName)
	case !isHexID(c.ID):
		return c, fmt.Errorf("the node's identity %q: want %d hexadecimal digits", c.ID, hexIDLength)
	case c.ClusterID != "" && !isHexID(c.ClusterID):
		return c, fmt.Errorf("the cluster's identity %q: want %d hexadecimal digits", c.ClusterID, hexIDLength)
	case c.Port < 0 || c.Port > 65535 || c.BasePort < 1 || c.BasePort+PortSpan > 65536:
		return c, fmt.Errorf("%d is no port", c.Port)
	}
	return c, nil
}

// ErrName says what IsName wants.
var ErrInvalidName = errors.New("give 1 to 64 letters, digits, '-', '.' or '_'")

// IsName tells whether a node, a cluster or a zone can be named so.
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

// resolveOne returns host as an address.
func resolveOne(host string) (string, error) {
	if ip := net.ParseIP(host); ip != nil {
		return host, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), streamTimeout)
	defer cancel()
	ips, err := net.DefaultResolver.LookupIPAddr(ctx, host)
	if err != nil {
		return "", fmt.Errorf("resolve %q: %w", host, err)
	}
	return ips[0].IP.String(), nil
}

// serfConfig returns serf's configuration of a node that listens on transport.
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
	// This package calls absent members itself (join.go), as it knows more addresses. serf would settle a
	// conflict of names by stopping one of the nodes.
	conf.ReconnectInterval = 24 * time.Hour
	conf.EnableNameConflictResolution = false
	conf.DisableCoordinates = true

	m := conf.MemberlistConfig
	m.Transport = transport
	m.Logger = logger
	m.LogOutput = nil
	m.BindAddr, m.BindPort = c.Bind, port
	m.AdvertisePort = port
	m.SecretKey = c.Secret.Key(auth.GossipEncryption)
	m.ProbeInterval, m.ProbeTimeout = probeInterval, probeTimeout
	m.SuspicionMult, m.SuspicionMaxTimeoutMult = suspicionMult, suspicionMaxMult
	m.AwarenessMaxMultiplier = awarenessMax
	m.GossipInterval = gossipInterval
	m.PushPullInterval = syncInterval
	m.TCPTimeout = streamTimeout
	m.GossipToTheDeadTime = min(m.GossipToTheDeadTime, c.Timing.Reap)
	// A failed member's name may be taken by another address at once: a process
	// comes back where it finds free ports.
	m.DeadNodeReclaimTime = time.Nanosecond
	m.EnableCompression = false // a list of members is small
	if c.Advertise == "" {
		return conf, nil
	}
	host, sport, err := net.SplitHostPort(c.Advertise)
	if err != nil {
		host, sport = c.Advertise, strconv.Itoa(port)
	}
	if m.AdvertiseAddr, err = resolveOne(strings.Trim(host, "[]")); err != nil {
		return nil, fmt.Errorf("the address to advertise: %w", err)
	}
	if m.AdvertisePort, err = strconv.Atoi(sport); err != nil || m.AdvertisePort < 1 || m.AdvertisePort > 65535 {
		return nil, fmt.Errorf("the address to advertise %q: no port", c.Advertise)
	}
	return conf, nil
}
