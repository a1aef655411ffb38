package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/auth"
	"github.com/troupedb/troupe/actors/membership"
	"github.com/troupedb/troupe/actors/system"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/coordinator/recovery"
)

// Options are the options of Start.
type Options struct {
	// Name is the node's own in the cluster, Cluster the cluster's.
	Name, Cluster, Zone string
	// Bind is the address that the node's own ports listen on, Host the one at which
	// others reach it.
	Bind, Host string
	// The node listens on ClientPort, SlotsPort and StreamPort already. For the others, 0 is the next free port
	// from the usual one on.
	ClientPort, PeerPort, GossipPort, ActorPort int
	topology.Endpoints
	// Commands has the numbers of the commands that the node knows, see command.Table.Numbers.
	Commands string
	Storage
	// Join has addresses of nodes to join. With these, Expect is how many nodes must be up to found a cluster;
	// 0: this node never founds one.
	Join   []string
	Expect int
	// Discoverable lets other nodes on this machine find this one although its GossipPort is fixed.
	Discoverable bool
	// Secret authenticates the nodes to each other. TLS, if it is not nil, encrypts control messages.
	Secret auth.Secret
	TLS    *transport.TLS
	BootstrapOptions
	System *system.System
	Logger *slog.Logger
	// Progress is called with a text that says what the node waits for.
	Progress func(w PendingNode, what string)

	basePort int // where gossip ports begin, 0: where they usually do
}

// Storage is what outlives the node's process.
type Storage struct {
	// Dir is the directory for the node's identity and its log of the catalog, "": both are lost with the process.
	Dir string
	// Disk has the data of the node's shards, nil: it is lost with the process. A node with a Disk has a Dir.
	Disk Disk
}

// Disk is what a node that joins says of the data that it has from its last process.
type Disk interface {
	// ID is the random number of the folder with the data, so that an empty one is told from it; not 0.
	ID() uint64
	// Kept returns what is there now, at most one of each shard.
	StoredShards() []topology.StoredShard
	// SetAside moves everything out of the way, as the cluster has given it up, and returns where to. From then on
	// the disk is another one, which is empty. It is called before the node has shards.
	MoveAside() (where string, err error)
	// Restart returns what the disk knows of the end of the last process.
	RestartInfo() catalog.RestartInfo
	// Rewind gives up what the log has after a position. It is called before the node has shards.
	Truncate(position uint64) error
	// Handed adds shards to what is kept, under these epochs, as far as the disk has them in the copy of a process that has handed
	// them over. It is called before the node has shards.
	ClaimSwitchoverShards(by topology.IncarnationID, epochs map[int]uint64) error
}

// Founding is what a cluster has that this node founds.
type BootstrapOptions struct {
	// Witness: the node founds none. It votes in the one that it joins, and never has shards.
	Witness bool
	// Isolated makes the node a cluster of its own: it joins no other node, and no other node can join it.
	Isolated bool
	// Shards is how many shards it has.
	Shards int
	// Settings are pairs of name and value. A cluster that this node joins must have them, too: else Start
	// returns catalog.SettingDiffers or SettingMissing.
	Settings []string
	// Begins returns further settings of a cluster that this node bootstraps. It is called after Prepare, and may be nil.
	InitialSettings func() []string
	// Prepare is called before this node founds a cluster, while other nodes wait for that, or comes back to one in
	// which it is alone, with nothing on its Disk. epochs are those of the shards, and it tells whether they begin with
	// data that it has. It is also called before the node joins others, without epochs. If it fails, so does Start.
	// nil: there is nothing to prepare.
	Prepare func(ctx context.Context, epochs []uint64) (brought bool, err error)
}

// initialSettings returns the result of Begins.
func (f *BootstrapOptions) extraSettings() []string {
	if f.InitialSettings == nil {
		return nil
	}
	return f.InitialSettings()
}

// Hooks are called when the catalog changes. Each is called from one goroutine at a time. Any of them may be nil.
type Hooks struct {
	// Follow gets a newer directory; it may miss some between. The leader and the voters in it may be out of
	// date: see Cluster.Directory.
	TopologyChanged func(*topology.Topology)
	// Suspect gets whether a member is suspected to be down.
	Suspect func(n topology.MemberNumber, suspected bool)
	// Serve gets the time until which the node may serve its shards, by clock.Now.
	LeaseChanged func(until time.Duration)
	// Loads returns the sizes of this node's shards, Moves how far its moves of shards to others have come.
	Loads func() []catalog.ShardLoad
	Moves func() []Move
	// Stall reports whether an event loop or shard of this node is blocked. Calls may overlap.
	Stall func() Stall
	// Settings gets the cluster's settings at first, and when they have changed.
	Settings func(pairs []string)
	// Functions gets the libraries of functions with each newer directory, before a lease counts that was given after it.
	Functions func(*catalog.Functions)
	// Flushed is called when all scripts are to be dropped.
	ScriptsFlushed func()
	// Deposed is called, once, when another process has taken over what this one had, as it did not answer. This one's
	// part in the cluster is over, and its member may join with another process.
	Superseded func()
	// Farewell is called when a node that leaves has no shards any more, before its membership ends. It should
	// wait for the end of the node's sagas.
	BeforeLeave func()
	// Mark answers the catalog's leader while that makes a mark. Calls may overlap.
	RecoveryPoint func(context.Context, recovery.Request) (recovery.Response, error)
}

// complete replaces nil by functions that do nothing.
func (h *Hooks) setDefaults() {
	if h.TopologyChanged == nil {
		h.TopologyChanged = func(*topology.Topology) {}
	}
	if h.Suspect == nil {
		h.Suspect = func(topology.MemberNumber, bool) {}
	}
	if h.LeaseChanged == nil {
		h.LeaseChanged = func(time.Duration) {}
	}
	if h.Loads == nil {
		h.Loads = func() []catalog.ShardLoad { return nil }
	}
	if h.Moves == nil {
		h.Moves = func() []Move { return nil }
	}
	if h.Stall == nil {
		h.Stall = func() Stall { return Stall{} }
	}
	if h.Functions == nil {
		h.Functions = func(*catalog.Functions) {}
	}
	if h.ScriptsFlushed == nil {
		h.ScriptsFlushed = func() {}
	}
	if h.Superseded == nil {
		h.Superseded = func() {}
	}
	if h.BeforeLeave == nil {
		h.BeforeLeave = func() {}
	}
	if h.Settings == nil {
		h.Settings = func([]string) {}
	}
}

// A node without a fixed port for control messages takes the next free one of these. They lie below the discovery
// ports, so they never take a port that another node derives from a usual client port.
const (
	firstActorPort = membership.DiscoveryPort - actorPortSpan
	actorPortSpan  = 64
)

var errExpect = errors.New("--bootstrap-expect needs --join, the addresses of the nodes that are expected")

func (o *Options) check() error {
	switch {
	case o.Expect > 0 && len(o.Join) == 0:
		return errExpect
	case o.Expect < 0 || o.Expect > topology.MaxMembers:
		return fmt.Errorf("--bootstrap-expect %d: a cluster has 1 to %d nodes", o.Expect, topology.MaxMembers)
	}
	if o.Shards < 1 || o.Shards > catalog.MaxShards {
		return fmt.Errorf("%d shards: a cluster has 1 to %d", o.Shards, catalog.MaxShards)
	}
	if o.Isolated { // It stays off the discovery ports, where other nodes would warn that its secret differs.
		o.basePort = cmp.Or(o.basePort, firstActorPort-membership.PortSpan)
	}
	o.Name = cmp.Or(o.Name, nodeName(o.Host, o.ClientPort))
	return nil
}

// nodeName returns the default name of a node. A node that is started again on the same port is the same node.
func nodeName(host string, port int) string {
	clean := strings.Map(func(r rune) rune {
		if r == ':' || r == '%' {
			return '-'
		}
		return r
	}, host)
	return fmt.Sprintf("%s-%d", clean, port)
}

// OnLoopback tells whether the node's traffic to other nodes stays on the machine.
func (o *Options) OnLoopback() bool {
	ip := net.ParseIP(o.Host)
	return ip != nil && ip.IsLoopback() || o.Host == "localhost"
}
