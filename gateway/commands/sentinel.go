package commands

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// Each node answers what clients ask a Sentinel. It names itself as the master, whatever name is asked for, and the other
// nodes as Sentinels. So a client whose node is gone asks another one, and goes on there.

var sentinelSpec = command.Spec{
	Name:       "sentinel",
	Number:     522,
	Group:      command.GroupServer,
	Since:      "2.8.4",
	Summary:    "Tells clients that are made for Redis Sentinel where to connect",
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
	errNoQuorum   reply.Error = "NOQUORUM this node is not in touch with most of the cluster: ask another one"
	errNoSentinel reply.Error = "ERR nodes watch each other, and need no Sentinel to be set up: see `troupe cluster status`"
)

var sentinelHelpLines = []string{
	"GET-MASTER-ADDR-BY-NAME <name>",
	"    The address of this node, for any name: each node serves all keys.",
	"MASTER <name>",
	"    This node.",
	"MASTERS",
	"    This node, under the name that the setting sentinel-master-name has.",
	"REPLICAS <name>",
	"    None, as all nodes are masters.",
	"SENTINELS <name>",
	"    The other nodes.",
	"CKQUORUM <name>",
	"    Whether this node is in touch with most of the cluster.",
	"MYID",
	"    The identity of this node.",
}

func sentinel(s *session.Session, r *session.LocalCall) {
	v, noArgs, named := newClusterView(s), len(r.Args) == 2, len(r.Args) == 3
	switch arg := strings.ToLower(string(r.Args[1])); {
	case noArgs && arg == "help":
		writeHelp(r, sentinelHelpLines)
	case noArgs && arg == "myid":
		r.Out.BulkString(v.me.ID)
	case slices.Contains([]string{"monitor", "remove", "set", "config", "reset", "flushconfig"}, arg):
		r.Out.Error(s.Server.Suggest(errNoSentinel))
	case arg == "failover":
		r.Out.Error(s.Server.Suggest(errNoFailover))
	case s.Server.Fenced():
		r.Out.Error(errNoQuorum)
	case named && arg == "get-master-addr-by-name":
		r.Out.Array(2)
		writeStrings(r.Out, advertisedHost(s, v.me), strconv.Itoa(advertisedPort(s, v.me)))
	case named && arg == "master":
		v.writeMaster(s, r.Out, string(r.Args[2]))
	case noArgs && arg == "masters":
		r.Out.Array(1)
		v.writeMaster(s, r.Out, s.Server.Config.Value("sentinel-master-name"))
	case named && (arg == "replicas" || arg == "slaves"):
		r.Out.Array(0)
	case named && arg == "sentinels":
		v.writeSentinels(s, r.Out)
	case named && arg == "ckquorum":
		r.Out.Simple(fmt.Sprintf("OK %d usable Sentinels. Quorum and failover authorization can be reached", 1+len(s.Server.Peers())))
	default:
		r.Out.Error(errBadSubcommand("SENTINEL", r.Args[1]))
	}
}

func (v *clusterView) writeMaster(s *session.Session, w *reply.Writer, name string) {
	writeInstance(s, w, v.me, name, "master", "role-reported", "master", "config-epoch", fmt.Sprint(v.epoch(v.me.Number)),
		"num-slaves", "0", "num-other-sentinels", fmt.Sprint(max(0, len(v.members)-1)), "quorum", fmt.Sprint(len(v.topo.Voters)/2+1))
}

func (v *clusterView) writeSentinels(s *session.Session, w *reply.Writer) {
	peers := slices.DeleteFunc(slices.Clone(v.members), func(m topology.Member) bool { return m.Number == v.me.Number })
	w.Array(len(peers))
	for i := range peers {
		m, flags := &peers[i], "sentinel"
		if m.State == topology.Down {
			flags = "s_down,sentinel,disconnected"
		}
		writeInstance(s, w, m, m.ID, flags)
	}
}

// writeInstance describes a member as Sentinel does a server. more has pairs of name and value.
func writeInstance(s *session.Session, w *reply.Writer, m *topology.Member, name, flags string, more ...string) {
	fields := append([]string{"name", name, "ip", advertisedHost(s, m), "port", strconv.Itoa(advertisedPort(s, m)), "runid", m.ID, "flags", flags}, more...)
	w.Map(len(fields) / 2)
	writeStrings(w, fields...)
}
