package pubsub

import (
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/feed"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

// Commands returns the pub/sub commands and MONITOR. downstream carries published messages to downstream servers.
func Commands(h *Hub, downstream *feed.Feed) []session.Command {
	return []session.Command{
		{Spec: &subscribeSpec, Run: h.subscribeHandler(channelKind)},
		{Spec: &psubscribeSpec, Run: h.subscribeHandler(patternKind)},
		{Spec: &ssubscribeSpec, Run: h.subscribeHandler(shardChannelKind)},
		{Spec: &unsubscribeSpec, Run: h.unsubscribeHandler(channelKind)},
		{Spec: &punsubscribeSpec, Run: h.unsubscribeHandler(patternKind)},
		{Spec: &sunsubscribeSpec, Run: h.unsubscribeHandler(shardChannelKind)},
		{Spec: &monitorSpec, Run: h.monitor},
		{Spec: &publishSpec, Run: h.publishHandler(channelKind, downstream)},
		{Spec: &spublishSpec, Run: h.publishHandler(shardChannelKind, downstream)},
		{Spec: &pubsubSpec},
		{Spec: &pubsubChannelsSpec, Run: h.channels(channelKind)},
		{Spec: &pubsubShardchannelsSpec, Run: h.channels(shardChannelKind)},
		{Spec: &pubsubNumsubSpec, Run: h.numsub(channelKind)},
		{Spec: &pubsubShardnumsubSpec, Run: h.numsub(shardChannelKind)},
		{Spec: &pubsubNumpatSpec, Run: h.numpat},
		{Spec: &pubsubHelpSpec, Run: help},
	}
}

// These are the first elements of the replies to subscribe and unsubscribe commands.
var (
	subscribeReplyTypes = [numKinds]string{
		channelKind: "subscribe", patternKind: "psubscribe", shardChannelKind: "ssubscribe",
	}
	unsubscribeReplyTypes = [numKinds]string{
		channelKind: "unsubscribe", patternKind: "punsubscribe", shardChannelKind: "sunsubscribe",
	}
)

const errShardChannelInMulti reply.Error = "ERR SSUBSCRIBE isn't allowed for a DENY BLOCKING client"

// subscribeHandler returns the handler for SUBSCRIBE, PSUBSCRIBE or SSUBSCRIBE, which writes one reply per name. In a
// transaction the subscription takes effect immediately, because it has no partial state that other clients could
// observe.
func (h *Hub) subscribeHandler(k kind) session.LocalHandler {
	return func(s *session.Session, r *session.LocalCall) {
		if k == shardChannelKind && r.Tx != nil {
			r.Out.Error(errShardChannelInMulti)
			return
		}
		if k == patternKind {
			if reason := h.checkPatterns(s, r.Args[1:]); reason != "" {
				r.Out.Error(reason)
				return
			}
		}
		if !h.hasMemoryFor(r.Args[1:]) {
			r.Out.Error(reply.ErrOOM)
			return
		}
		h.flushEvents()
		for _, name := range r.Args[1:] {
			h.subscribe(s, k, name)
			r.Out.Push(3)
			r.Out.BulkString(subscribeReplyTypes[k])
			r.Out.Bulk(name)
			r.Out.Int(subscriptionCount(s, k))
		}
		h.finishReplies(s, r)
	}
}

// subscriptionSize returns the approximate memory, in bytes, of a subscription to a name of the given length.
func subscriptionSize(nameLen int) int64 { return int64(session.EntryBytes + nameLen) }

// hasMemoryFor reports whether the node's subscriptions would still fit in maxmemory with the given ones. Subscriptions
// never cause eviction, so keys that could be evicted are not counted against them.
func (h *Hub) hasMemoryFor(names [][]byte) bool {
	cfg, needed := h.shards.Config(), h.subscriptionBytes.Load()
	for _, name := range names {
		needed += subscriptionSize(len(name))
	}
	if cfg.Policy == keyspace.NoEviction {
		needed += h.shards.Memory.Used()
	}
	return cfg.MaxMemory == 0 || needed <= cfg.MaxMemory
}

// unsubscribeHandler returns the handler for UNSUBSCRIBE, PUNSUBSCRIBE or SUNSUBSCRIBE. Without arguments, the handler
// removes all subscriptions of its kind.
func (h *Hub) unsubscribeHandler(k kind) session.LocalHandler {
	return func(s *session.Session, r *session.LocalCall) {
		h.flushEvents()
		sub := h.subscriber(s)
		var names []string
		for _, name := range r.Args[1:] {
			names = append(names, string(name))
		}
		if names == nil {
			names = h.subscriptions(s, k)
		}
		for _, name := range names {
			h.unsubscribe(s, k, name)
			if sub != nil && r.Tx == nil {
				sub.flushQueue() // messages published earlier must precede this reply
			}
			writeUnsubscribeHeader(r.Out, k)
			r.Out.BulkString(name)
			r.Out.Int(subscriptionCount(s, k))
		}
		if len(names) == 0 {
			writeUnsubscribeHeader(r.Out, k)
			r.Out.Null()
			r.Out.Int(subscriptionCount(s, k))
		}
		h.finishReplies(s, r)
	}
}

func writeUnsubscribeHeader(out *reply.Writer, k kind) {
	out.Push(3)
	out.BulkString(unsubscribeReplyTypes[k])
}

// subscriptionCount returns the count that appears in subscribe and unsubscribe replies. Channels and patterns are
// counted together, and shard channels separately.
func subscriptionCount(s *session.Session, k kind) int64 {
	if k == shardChannelKind {
		return int64(s.SubKinds[shardChannelKind])
	}
	return int64(s.SubKinds[channelKind] + s.SubKinds[patternKind])
}

// finishReplies holds the replies to a subscription change until all peers have acknowledged it. Outside a transaction,
// the client's next command waits too, and the replies are sent even if CLIENT REPLY is OFF.
func (h *Hub) finishReplies(s *session.Session, r *session.LocalCall) {
	waits := h.confirm(s)
	if r.Tx != nil {
		return
	}
	s.Replies.ProtectOutput()
	if waits {
		resume := s.ReplyLater()
		h.awaitPeers(func() { resume(func(*reply.Writer) {}) })
	}
}
