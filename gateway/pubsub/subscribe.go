package pubsub

import (
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/reply"
)

// Commands are the commands of this package.
var Commands = []session.Command{
	{Spec: &subscribeSpec, Run: subscribe(channelKind)},
	{Spec: &psubscribeSpec, Run: subscribe(patternKind)},
	{Spec: &ssubscribeSpec, Run: subscribe(shardChannelKind)},
	{Spec: &unsubscribeSpec, Run: unsubscribe(channelKind)},
	{Spec: &punsubscribeSpec, Run: unsubscribe(patternKind)},
	{Spec: &sunsubscribeSpec, Run: unsubscribe(shardChannelKind)},
	{Spec: &monitorSpec, Run: monitor},
	{Spec: &publishSpec, Run: publish(channelKind)},
	{Spec: &spublishSpec, Run: publish(shardChannelKind)},
	{Spec: &pubsubSpec},
	{Spec: &pubsubChannelsSpec, Run: channels(channelKind)},
	{Spec: &pubsubShardchannelsSpec, Run: channels(shardChannelKind)},
	{Spec: &pubsubNumsubSpec, Run: numsub(channelKind)},
	{Spec: &pubsubShardnumsubSpec, Run: numsub(shardChannelKind)},
	{Spec: &pubsubNumpatSpec, Run: numpat},
	{Spec: &pubsubHelpSpec, Run: help},
}

// The first elements of what answers a subscription, and its end.
var (
	subscribeReplyTypes   = [numKinds]string{channelKind: "subscribe", patternKind: "psubscribe", shardChannelKind: "ssubscribe"}
	unsubscribeReplyTypes = [numKinds]string{channelKind: "unsubscribe", patternKind: "punsubscribe", shardChannelKind: "sunsubscribe"}
)

// subscribe is SUBSCRIBE and its kin: a reply for each name. In a transaction it
// takes place at once, as there is nothing about it that others could see half of.
func subscribe(k kind) session.LocalHandler {
	return func(s *session.Session, r *session.LocalCall) {
		if k == patternKind {
			if reason := hubOf(s).checkPatterns(s, r.Args[1:]); reason != "" {
				r.Out.Error(reason)
				return
			}
		}
		h, start := hubOf(s), len(r.Out.Buf)
		h.flushEvents()
		for _, name := range r.Args[1:] {
			h.subscribe(s, k, name)
			r.Out.Push(3)
			r.Out.BulkString(subscribeReplyTypes[k])
			r.Out.Bulk(name)
			r.Out.Int(subscriptionCount(s, k))
		}
		h.finishReplies(s, r, h.subscriber(s), start)
	}
}

// unsubscribe is UNSUBSCRIBE and its kin, of some or of all names.
func unsubscribe(k kind) session.LocalHandler {
	return func(s *session.Session, r *session.LocalCall) {
		h, start := hubOf(s), len(r.Out.Buf)
		h.flushEvents()
		sub := h.subscriber(s)
		names := h.subscriptions(s, k)
		if len(r.Args) > 1 {
			names = names[:0]
			for _, name := range r.Args[1:] {
				names = append(names, string(name))
			}
		}
		for _, name := range names {
			h.unsubscribe(s, k, name)
			if sub != nil && r.Tx == nil {
				sub.flushQueue() // published before it, so it comes before it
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
		h.finishReplies(s, r, sub, start)
	}
}

func writeUnsubscribeHeader(out *reply.Writer, k kind) {
	out.Push(3)
	out.BulkString(unsubscribeReplyTypes[k])
}

// count is the number in the replies: channels and patterns are counted
// together, shard channels by themselves.
func subscriptionCount(s *session.Session, k kind) int64 {
	if k == shardChannelKind {
		return int64(s.SubKinds[shardChannelKind])
	}
	return int64(s.SubKinds[channelKind] + s.SubKinds[patternKind])
}

// keep makes the replies, which are from start on, come even to a client that wants
// none, and once all nodes know what they say. In a transaction they do not wait.
func (h *Hub) finishReplies(s *session.Session, r *session.LocalCall, sub *subscriber, start int) {
	if r.Tx == nil {
		s.Replies.ProtectOutput()
		h.confirm(s, sub, start)
	} else {
		h.syncPeers()
	}
}
