package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// Every node responds to the queries that clients send to Redis Sentinel. It reports itself as the master for any
// master name, and reports the other nodes as Sentinels. When a node fails, its clients therefore query another node
// and reconnect to that node.

var sentinelSpec = command.Spec{
	Name:       "sentinel",
	Number:     522,
	Group:      command.GroupServer,
	Since:      "2.8.4",
	Summary:    "Tells Sentinel-aware clients where to connect",
	Complexity: "O(1)",
	Arity:      -2,
	Flags:      command.NoScript | command.Stale,
	ACL:        command.CatConnection,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "subcommand", Type: command.ArgString},
		{Name: "master-name", Type: command.ArgString, Optional: true},
	},
}

const (
	errNoQuorum   reply.Error = "NOQUORUM This node has lost quorum; try another node"
	errNoSentinel reply.Error = "ERR nodes monitor each other, so there is no Sentinel to configure: see `troupe " +
		"cluster status`"
)

var sentinelHelpLines = []string{
	"GET-MASTER-ADDR-BY-NAME <name>",
	"    Returns the address of this node for any name, because every node serves all keys.",
	"MASTER <name>",
	"    Describes this node.",
	"MASTERS",
	"    Describes this node, under the name set by sentinel-master-name.",
	"REPLICAS <name>",
	"    Returns an empty list, because all nodes are masters.",
	"SENTINELS <name>",
	"    Lists the other nodes.",
	"CKQUORUM <name>",
	"    Checks whether this node has quorum.",
	"MYID",
	"    Returns the ID of this node.",
}

// valkeySentinelNames maps Valkey's names for subcommands to those of Redis.
var valkeySentinelNames = map[string]string{
	"get-primary-addr-by-name": "get-master-addr-by-name",
	"primary":                  "master",
	"primaries":                "masters",
}

func (h *handlers) sentinel(s *session.Session, r *session.LocalCall) {
	v, noArgs, named := h.newClusterView(s), len(r.Args) == 2, len(r.Args) == 3
	arg := strings.ToLower(string(r.Args[1]))
	switch arg = cmp.Or(valkeySentinelNames[arg], arg); {
	case noArgs && arg == "help":
		handler.WriteHelp(r, sentinelHelpLines)
	case noArgs && arg == "myid":
		r.Out.BulkString(v.self.ID)
	case slices.Contains([]string{"monitor", "remove", "set", "config", "reset", "flushconfig"}, arg):
		r.Out.Error(s.Server.Suggest(errNoSentinel))
	case arg == "failover":
		r.Out.Error(s.Server.Suggest(errNoFailover))
	case noArgs && arg == "masters" && s.Server.Lease.Fenced():
		// redis-py asks the next Sentinel if the master is missing from this list, but not after an error.
		r.Out.Array(0)
	case s.Server.Lease.Fenced():
		r.Out.Error(errNoQuorum)
	case named && arg == "get-master-addr-by-name":
		master := v.sentinelMaster()
		r.Out.Array(2)
		handler.WriteStrings(r.Out, h.advertisedHost(s, master), strconv.Itoa(advertisedPort(s, master)))
	case named && arg == "master":
		h.writeMaster(s, &v, r.Out, string(r.Args[2]))
	case noArgs && arg == "masters":
		r.Out.Array(1)
		h.writeMaster(s, &v, r.Out, h.settings.Value("sentinel-master-name"))
	case named && (arg == "replicas" || arg == "slaves"):
		r.Out.Array(0)
	case named && arg == "sentinels":
		h.writeSentinels(s, &v, r.Out)
	case named && arg == "ckquorum":
		r.Out.Simple(fmt.Sprintf("OK %d usable Sentinels. Quorum and failover authorization can be reached",
			1+len(s.Server.Peers())))
	default:
		r.Out.Error(handler.ErrBadSubcommand("SENTINEL", r.Args[1]))
	}
}

// sentinelMaster returns the node that Sentinel clients should use. That is this node, unless it is quarantined.
func (v *clusterView) sentinelMaster() *topology.Member {
	other := slices.IndexFunc(v.members, func(m topology.Member) bool {
		return m.Number != v.self.Number && m.AcceptsShards()
	})
	if other < 0 || v.topo.Quarantine.Member != v.self.Number {
		return v.self
	}
	return &v.members[other]
}

func (h *handlers) writeMaster(s *session.Session, v *clusterView, w *reply.Writer, name string) {
	h.writeInstance(s, w, v.sentinelMaster(), name, "master", "role-reported", "master", "config-epoch",
		fmt.Sprint(v.epoch(v.self.Number)),
		"num-slaves", "0", "num-other-sentinels", fmt.Sprint(max(0, len(v.members)-1)), "quorum",
		fmt.Sprint(len(v.topo.Voters)/2+1))
}

func (h *handlers) writeSentinels(s *session.Session, v *clusterView, w *reply.Writer) {
	peers := slices.DeleteFunc(slices.Clone(v.members), func(m topology.Member) bool {
		return m.Number == v.self.Number
	})
	w.Array(len(peers))
	for i := range peers {
		m, flags := &peers[i], "sentinel"
		if m.State == topology.Down {
			flags = "s_down,sentinel,disconnected"
		}
		h.writeInstance(s, w, m, m.ID, flags)
	}
}

// writeInstance describes a member in the format that Sentinel uses for a server. extra holds additional name-value
// pairs.
func (h *handlers) writeInstance(
	s *session.Session, w *reply.Writer, m *topology.Member, name, flags string, extra ...string,
) {
	fields := append([]string{"name", name, "ip", h.advertisedHost(s, m), "port", strconv.Itoa(advertisedPort(s, m)),
		"runid", m.ID, "flags", flags}, extra...)
	w.Map(len(fields) / 2)
	handler.WriteStrings(w, fields...)
}
