package pubsub

import (
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/reply"
)

// Commands lists the pub/sub commands and MONITOR.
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

// These are the first elements of the replies to subscribe and unsubscribe commands.
var (
	subscribeReplyTypes = [numKinds]string{
		channelKind: "subscribe", patternKind: "psubscribe", shardChannelKind: "ssubscribe",
	}
	unsubscribeReplyTypes = [numKinds]string{
		channelKind: "unsubscribe", patternKind: "punsubscribe", shardChannelKind: "sunsubscribe",
	}
)

// subscribe returns the handler for SUBSCRIBE, PSUBSCRIBE or SSUBSCRIBE, which writes one reply per name. In a
// transaction the subscription takes effect immediately, because it has no partial state that other clients could
// observe.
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

// unsubscribe returns the handler for UNSUBSCRIBE, PUNSUBSCRIBE or SUNSUBSCRIBE. Without arguments, the handler removes
// all subscriptions of its kind.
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
		h.finishReplies(s, r, sub, start)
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

// finishReplies holds the replies written from offset start until all peers know of the subscription change. These
// replies are sent even if CLIENT REPLY is OFF. In a transaction, finishReplies only starts propagating the change.
func (h *Hub) finishReplies(s *session.Session, r *session.LocalCall, sub *subscriber, start int) {
	if r.Tx == nil {
		s.Replies.ProtectOutput()
		h.confirm(s, sub, start)
	} else {
		h.syncPeers()
	}
}
