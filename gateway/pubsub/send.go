package pubsub

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// target is a peer node that will receive a message, and the number of matching subscribers on that node.
type target struct {
	node  topology.MemberNumber
	count int
}

// stackTargets is the capacity of the stack-allocated buffer for targets.
const stackTargets = 8

// stackMatches is the capacity of the stack-allocated buffer for matching patterns.
const stackMatches = 8

// publish sends a message from the given client to the live views and to all subscribers; see send.
func (h *Hub) publish(m *message, srv *session.Server, client string, publisher publisher) (receivers, steps int) {
	if live := &srv.Stats.Live; live.Active() {
		subscribe := &psubscribeSpec
		if m.kind == shardChannelKind {
			subscribe = &ssubscribeSpec
		}
		live.Message(client, srv.Table.ByFullName([]byte(subscribe.Name)), m.name, m.payload)
	}
	h.flushEvents()
	return h.send(m, publisher)
}

// send sends a message to the subscribers on all nodes. It returns their number and the steps spent on pattern
// matching. The replies to publisher, which may be nil, wait until the message has reached those nodes.
func (h *Hub) send(m *message, publisher publisher) (receivers, steps int) {
	var buf [stackTargets]target
	h.mu.RLock()
	defer h.mu.RUnlock()
	receivers, steps = h.deliverLocal(m, delivery{})
	targets, remoteSteps := h.appendTargets(buf[:0], m.kind, m.name)
	for _, t := range targets {
		outbox := h.peers[t.node].outbox
		outbox.send(m, publisher)
		if outbox.expectsDelivery() {
			receivers += t.count
		}
		h.sent.Add(1)
	}
	return receivers, steps + remoteSteps
}

// deliverLocal delivers a message to the subscribers on this node. It retains the payload of a MONITOR line. The caller
// must hold h.mu.
func (h *Hub) deliverLocal(m *message, d delivery) (receivers, steps int) {
	d.limit, d.budget = &h.admission.Limits().Output[admission.ClassPubSub], h.maxFanOut()
	k, name, payload := m.kind, m.name, m.payload
	if t := h.topics[k][string(name)]; t != nil && len(t.subs) > 0 {
		d.deliver(t, func() []byte {
			if k == monitorKind {
				return payload
			}
			return encodeMessage(messageTypes[k], name, payload)
		})
		receivers = len(t.subs)
	}
	if k == shardChannelKind || k == monitorKind {
		return receivers, 0
	}
	var buf [stackMatches]*topic
	matched, overBudget, steps := h.matchLocal(buf[:0], name)
	for _, sub := range overBudget {
		if !d.remoteEvent || !sub.s.Port.ClusterMode {
			sub.disconnect(reasonPatterns) // A subscriber must never miss a message silently.
		}
	}
	for _, t := range matched {
		d.deliver(t, func() []byte { return encodeMessage(messageTypes[patternKind], []byte(t.name), name, payload) })
		receivers += len(t.subs)
	}
	return receivers, steps
}

// maxFanOut returns the number of bytes that the copies of one message may occupy on this node, excluding the first
// copy. Each subscriber's connection gets its own copy, so the copies together are subject to the reply size limit.
func (h *Hub) maxFanOut() int { return h.shards.Config().ReplyLimit(engine.Normal) }

// delivery holds the state for delivering one message to the subscribers on this node.
type delivery struct {
	remoteEvent bool // the message is an event from another node; see message.event
	dropped     bool // see message.dropped
	limit       *admission.OutputLimit
	budget      int // bytes left for further copies
}

// deliver sends the message to a topic's subscribers, encoding it only if there is a recipient. Once the budget is
// exhausted, the remaining subscribers are disconnected as if they had fallen behind, because they must not miss a
// message silently. PUBLISH rejects such a message in advance, but keyspace events and MONITOR lines cannot be
// rejected.
func (d *delivery) deliver(t *topic, encoded func() []byte) {
	var msg []byte
	for _, sub := range t.subs {
		switch {
		case d.remoteEvent && sub.s.Port.ClusterMode:
			continue
		case d.dropped:
			sub.disconnect(reasonDropped)
			continue
		case d.budget < 0:
			sub.disconnect(reasonFanOut)
			continue
		}
		first := msg == nil
		if first {
			msg = encoded()
		}
		if !sub.post(msg, d.limit) && !first {
			continue // no copy was made
		}
		d.budget -= len(msg)
	}
}

// appendTargets appends the peers that have subscribers for a message, and the peers whose subscriptions are not fully
// known. The caller must hold h.mu.
func (h *Hub) appendTargets(list []target, k kind, name []byte) (_ []target, steps int) {
	if len(h.peers) == 0 {
		return list, 0
	}
	if k != monitorKind { // not needed for MONITOR, which replies only after all peers know of the monitor
		for _, node := range h.unfilteredPeers {
			list = append(list, target{node, 0})
		}
	}
	if t := h.topics[k][string(name)]; t != nil {
		list = t.appendTargets(list)
	}
	if k == shardChannelKind || k == monitorKind {
		return list, 0
	}
	budget := h.matchBudget(name)
	for _, t := range h.patterns {
		if len(t.remote) == 0 {
			continue
		}
		if matched := t.glob.Match(name, &budget); budget < 0 {
			return h.appendAllPeers(list), h.matchBudget(name)
		} else if matched {
			list = t.appendTargets(list)
		}
	}
	return list, h.matchBudget(name) - budget
}

// appendAllPeers appends every peer that is not yet in the list. Each of those peers then matches the message against
// its own patterns.
func (h *Hub) appendAllPeers(list []target) []target {
	for node := range h.peers {
		if !slices.ContainsFunc(list, func(t target) bool { return t.node == node }) {
			list = append(list, target{node, 0})
		}
	}
	return list
}

func (t *topic) appendTargets(list []target) []target {
	for i := range t.remote {
		node, count := t.remote[i].node, int(t.remote[i].count)
		if at := slices.IndexFunc(list, func(a target) bool { return a.node == node }); at >= 0 {
			list[at].count += count
		} else {
			list = append(list, target{node, count})
		}
	}
	return list
}

// countReceivers returns the number of subscribers that a message would reach now. mustSend reports whether the message
// must be published. It can be true even if n is 0, because some subscriptions may be unknown.
func (h *Hub) countReceivers(k kind, name []byte) (n int, mustSend bool) {
	var buf [stackTargets]target
	h.mu.RLock()
	defer h.mu.RUnlock()
	if t := h.topics[k][string(name)]; t != nil {
		n = len(t.subs)
	}
	if k != shardChannelKind {
		var buf [stackMatches]*topic
		matched, overBudget, _ := h.matchLocal(buf[:0], name)
		for _, t := range matched {
			n += len(t.subs)
		}
		mustSend = len(overBudget) > 0
	}
	targets, _ := h.appendTargets(buf[:0], k, name)
	for _, t := range targets {
		if h.peers[t.node].outbox.expectsDelivery() {
			n += t.count
		}
	}
	return n, mustSend || n > 0 || len(targets) > 0
}

// PeerMessageCounts returns the number of messages sent to and received from other nodes.
func (h *Hub) PeerMessageCounts() (sent, received uint64) { return h.sent.Load(), h.received.Load() }

// messageTypes maps each subscription kind to the first element of the messages that its subscribers receive.
var messageTypes = [numKinds][]byte{
	channelKind: []byte("message"), patternKind: []byte("pmessage"), shardChannelKind: []byte("smessage"),
}

// encodeMessage encodes a message without its first byte, which is the only difference between RESP2 and RESP3.
func encodeMessage(elements ...[]byte) []byte {
	n := len("*4\r\n")
	for _, element := range elements {
		n += len(element) + len("$1234567890\r\n\r\n")
	}
	w := reply.Writer{Buf: make([]byte, 0, n)}
	w.Push(len(elements))
	for _, element := range elements {
		w.Bulk(element)
	}
	return w.Buf[1:]
}
