package pubsub

import (
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/glob"
	"github.com/troupedb/troupe/shard/reply"
)

var pubsubSpec = command.Spec{
	Name:       "pubsub",
	Number:     158,
	Group:      command.GroupPubSub,
	Since:      "2.8.0",
	Summary:    "Inspects channels and subscriptions",
	Complexity: "Depends on the subcommand",
	Arity:      -2,
	Route:      command.RouteLocal,
	Subs: []*command.Spec{
		&pubsubChannelsSpec,
		&pubsubHelpSpec,
		&pubsubNumpatSpec,
		&pubsubNumsubSpec,
		&pubsubShardchannelsSpec,
		&pubsubShardnumsubSpec,
	},
}

var pubsubChannelsSpec = command.Spec{
	Name:       "channels",
	Number:     159,
	Group:      command.GroupPubSub,
	Since:      "2.8.0",
	Summary:    "Lists the channels that have subscribers",
	Complexity: "O(N), where N is the number of channels, for names and patterns of bounded length",
	Arity:      -2,
	Flags:      command.PubSub | command.Loading | command.Stale,
	Route:      command.RouteLocal,
	NodeScoped: true,
	Args: []command.Arg{
		{Name: "pattern", Type: command.ArgPattern, Optional: true},
	},
}

var pubsubHelpSpec = command.Spec{
	Name:       "help",
	Number:     160,
	Group:      command.GroupPubSub,
	Since:      "6.2.0",
	Summary:    "Describes the PUBSUB subcommands",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.Loading | command.Stale,
	Route:      command.RouteLocal,
}

var pubsubNumpatSpec = command.Spec{
	Name:       "numpat",
	Number:     161,
	Group:      command.GroupPubSub,
	Since:      "2.8.0",
	Summary:    "Returns the number of distinct subscribed patterns",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.PubSub | command.Loading | command.Stale,
	Route:      command.RouteLocal,
	NodeScoped: true,
}

var pubsubNumsubSpec = command.Spec{
	Name:       "numsub",
	Number:     162,
	Group:      command.GroupPubSub,
	Since:      "2.8.0",
	Summary:    "Returns the number of subscribers of each given channel",
	Complexity: "O(N), where N is the number of channels given",
	Arity:      -2,
	Flags:      command.PubSub | command.Loading | command.Stale,
	Route:      command.RouteLocal,
	NodeScoped: true,
	Args: []command.Arg{
		{Name: "channel", Type: command.ArgString, Optional: true, Multiple: true},
	},
}

var pubsubShardchannelsSpec = command.Spec{
	Name:       "shardchannels",
	Number:     163,
	Group:      command.GroupPubSub,
	Since:      "7.0.0",
	Summary:    "Lists the shard channels that have subscribers",
	Complexity: "O(N), where N is the number of shard channels, for names and patterns of bounded length",
	Arity:      -2,
	Flags:      command.PubSub | command.Loading | command.Stale,
	Route:      command.RouteLocal,
	NodeScoped: true,
	Args: []command.Arg{
		{Name: "pattern", Type: command.ArgPattern, Optional: true},
	},
}

var pubsubShardnumsubSpec = command.Spec{
	Name:       "shardnumsub",
	Number:     164,
	Group:      command.GroupPubSub,
	Since:      "7.0.0",
	Summary:    "Returns the number of subscribers of each given shard channel",
	Complexity: "O(N), where N is the number of shard channels given",
	Arity:      -2,
	Flags:      command.PubSub | command.Loading | command.Stale,
	Route:      command.RouteLocal,
	NodeScoped: true,
	Args: []command.Arg{
		{Name: "shardchannel", Type: command.ArgString, Optional: true, Multiple: true},
	},
}

func (h *Hub) channels(k kind) session.LocalHandler {
	return func(s *session.Session, r *session.LocalCall) {
		var filter []byte
		switch len(r.Args) {
		case 2:
		case 3:
			filter = r.Args[2]
		default:
			r.Out.Error(reply.Error("ERR unknown subcommand or wrong number of arguments for '" +
				string(r.Args[1]) + "'. Try PUBSUB HELP."))
			return
		}
		if glob.TooComplex(filter) {
			r.Out.Error(reply.ErrPatternTooComplex)
			return
		}
		if rejectIfViewStale(s, r) {
			return
		}
		names := h.activeTopics(k, filter, s.Port.NodeScoped(r.Cmd))
		r.Out.Array(len(names))
		for _, name := range names {
			r.Out.BulkString(name)
		}
	}
}

func (h *Hub) numsub(k kind) session.LocalHandler {
	return func(s *session.Session, r *session.LocalCall) {
		if rejectIfViewStale(s, r) {
			return
		}
		names := r.Args[2:]
		r.Out.Array(2 * len(names))
		for _, name := range names {
			r.Out.Bulk(name)
			r.Out.Int(int64(h.subscriberCount(k, name, s.Port.NodeScoped(r.Cmd))))
		}
	}
}

func (h *Hub) numpat(s *session.Session, r *session.LocalCall) {
	if rejectIfViewStale(s, r) {
		return
	}
	r.Out.Int(int64(h.patternCount(s.Port.NodeScoped(r.Cmd))))
}

// rejectIfViewStale writes an error and returns true if this node's view of the cluster's subscriptions may be out of
// date. The view may be stale while a peer is suspected or has been unreachable for confirmTimeout, because that peer
// then confirms subscriptions without waiting for this node.
func rejectIfViewStale(s *session.Session, r *session.LocalCall) bool {
	if s.Port.NodeScoped(r.Cmd) {
		return false
	}
	var unreachable peer.Replies
	for _, n := range s.Server.Peers() {
		if peers := s.Server.PeerNet; peers.Suspected(n) ||
			peers.UnreachableMillis(n) >= confirmTimeout.Milliseconds() {
			unreachable = append(unreachable, peer.Reply{From: n})
		}
	}
	if len(unreachable) == 0 {
		return false
	}
	r.Out.Error(reply.Error("CLUSTERDOWN no response from " + s.Server.Unresponsive(unreachable) +
		": its subscribers are unknown"))
	return true
}

var helpLines = []string{
	"CHANNELS [<pattern>]",
	"    Return the currently active channels matching a <pattern> (default: '*').",
	"NUMPAT",
	"    Return number of subscriptions to patterns.",
	"NUMSUB [<channel> ...]",
	"    Return the number of subscribers for the specified channels, excluding",
	"    pattern subscriptions(default: no channels).",
	"SHARDCHANNELS [<pattern>]",
	"    Return the currently active shard level channels matching a <pattern> (default: '*').",
	"SHARDNUMSUB [<shardchannel> ...]",
	"    Return the number of subscribers for the specified shard level channel(s)",
}

func help(_ *session.Session, r *session.LocalCall) { command.WriteHelp(r.Out, r.Args[0], helpLines) }
