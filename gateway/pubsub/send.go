package pubsub

import (
	"bytes"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// sender sends messages to other nodes and keeps them in order: *peer.Loop for a session on its
// loop, *peer.Net for all others together.
type sender interface {
	Send(to topology.MemberNumber, t peer.Topic, content []byte) bool
}

// senderOf returns a session's sender. It is called on the session's loop or, once the
// connection has ended, on any goroutine.
func (h *Hub) senderOf(s *session.Session) sender {
	if s.Conn.Closing() {
		return h.server.PeerNet
	}
	return session.LoopOf(s.Conn.Worker())
}

// target is another node that gets a message, and how many listeners it has.
type target struct {
	node  topology.MemberNumber
	count int
}

// usualTargets is for how many nodes no memory is allocated.
const inlineTargets = 8

// usualMatches is for how many matching patterns no memory is allocated.
const inlineMatches = 8

// publish sends a message to all listeners, and returns their number and the steps that matching took. self is the
// session that publishes, if this is its loop, else nil: its own copy goes to its output at once, before any reply.
func (h *Hub) publish(k kind, name, message []byte, self *session.Session, to sender) (receivers, steps int) {
	h.flushEvents()
	return h.send(topicMessage, k, name, message, self, to)
}

func (h *Hub) send(topic peer.Topic, k kind, name, message []byte, self *session.Session, to sender) (receivers, steps int) {
	var buf [inlineTargets]target
	h.mu.RLock()
	receivers, steps = h.deliverLocal(k, name, message, self, false)
	targets, remoteSteps := h.appendTargets(buf[:0], k, name)
	h.mu.RUnlock()
	if steps += remoteSteps; len(targets) == 0 {
		return receivers, steps
	}
	content := appendMessage(make([]byte, 0, len(name)+len(message)+messageHeaderBytes), k, name, message)
	for _, t := range targets {
		if to.Send(t.node, topic, content) {
			h.sent.Add(1)
			receivers += t.count
		}
	}
	return receivers, steps
}

// messageHead is more than a message between nodes takes beside its words.
const messageHeaderBytes = 16

// deliverHere sends a message, which it may keep, to the listeners on this node. The caller holds the lock. foreign
// tells that it is a keyspace event or a command of another node: clients of a Redis Cluster do not get it, as
// they ask every node for its own.
func (h *Hub) deliverLocal(k kind, name, message []byte, self *session.Session, foreign bool) (receivers, steps int) {
	d := delivery{
		self: self, foreign: foreign, limit: &h.server.Limits.Load().Output[session.ClassPubSub], budget: h.maxFanOut(),
	}
	if t := h.topics[k][string(name)]; t != nil && len(t.subs) > 0 {
		d.deliver(t, func() []byte {
			if k == monitorKind {
				return message
			}
			return encodeMessage(messageTypes[k], name, message)
		})
		receivers = len(t.subs)
	}
	if k == shardChannelKind || k == monitorKind {
		return receivers, 0
	}
	var buf [inlineMatches]*topic
	matched, overBudget, steps := h.matchLocal(buf[:0], name)
	for _, sub := range overBudget {
		if !foreign || !sub.s.Port.ClusterMode {
			sub.disconnect() // It must not miss a message silently.
		}
	}
	for _, t := range matched {
		d.deliver(t, func() []byte { return encodeMessage(messageTypes[patternKind], []byte(t.name), name, message) })
		receivers += len(t.subs)
	}
	return receivers, steps
}

// maxFanOut returns how many bytes the copies of one message may take on this node, apart from the first copy. Every
// subscriber's connection gets a copy, so this is the reply limit applied to a message.
func (h *Hub) maxFanOut() int { return h.server.Env.Config.Load().ReplyLimit(engine.Normal) }

// delivery is the delivery of one message to the subscribers on this node.
type delivery struct {
	self    *session.Session
	foreign bool
	limit   *session.OutputLimit
	budget  int // bytes that further copies may take
}

// deliver sends the message to a topic's subscribers, and encodes it only if one of them takes it. Subscribers for whom
// there is no room are disconnected, as if they had fallen behind, because they must not miss a message silently.
// PUBLISH refuses such a message beforehand, but keyspace events and MONITOR cannot.
func (d *delivery) deliver(t *topic, encoded func() []byte) {
	var msg []byte
	for _, sub := range t.subs {
		if d.foreign && sub.s.Port.ClusterMode {
			continue
		}
		if d.budget < 0 {
			sub.disconnect()
			continue
		}
		first := msg == nil
		if first {
			msg = encoded()
		}
		if sub.s == d.self {
			sub.flushQueue()
			sub.writeMessage(msg)
			d.self.Replies.ProtectOutput()
		} else if !sub.post(msg, d.limit) && !first {
			continue // no copy was made
		}
		d.budget -= len(msg)
	}
}

// targets appends the other nodes that have listeners to a message, and those that have not yet
// told which they have. The caller holds the lock.
func (h *Hub) appendTargets(list []target, k kind, name []byte) (_ []target, steps int) {
	if len(h.peers) == 0 {
		return list, 0
	}
	if k != monitorKind { // else MONITOR is answered once all nodes know of it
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
	budget := matchBudget(name)
	for _, t := range h.patterns {
		if len(t.remote) == 0 {
			continue
		}
		if matched := t.glob.Match(name, &budget); budget < 0 {
			return h.appendAllPeers(list), matchBudget(name)
		} else if matched {
			list = t.appendTargets(list)
		}
	}
	return list, matchBudget(name) - budget
}

// allPeers appends the peers that are not yet in the list, so that each matches the message against its own patterns.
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

// receivers returns how many listeners a message would reach now, and whether it must be sent:
// there may be a node whose listeners are not known.
func (h *Hub) countReceivers(k kind, name []byte) (n int, mustSend bool) {
	var buf [inlineTargets]target
	h.mu.RLock()
	defer h.mu.RUnlock()
	if t := h.topics[k][string(name)]; t != nil {
		n = len(t.subs)
	}
	if k != shardChannelKind {
		var buf [inlineMatches]*topic
		matched, overBudget, _ := h.matchLocal(buf[:0], name)
		for _, t := range matched {
			n += len(t.subs)
		}
		mustSend = len(overBudget) > 0
	}
	targets, _ := h.appendTargets(buf[:0], k, name)
	for _, t := range targets {
		if h.server.PeerNet.Reachable(t.node) {
			n += t.count
		}
	}
	return n, mustSend || n > 0 || len(targets) > 0
}

// receive returns the function that takes other nodes' messages, or their keyspace events.
func (h *Hub) peerListener(events bool) peer.Listener {
	return func(_ topology.MemberNumber, content []byte, respond func([]byte)) error {
		k, name, message, err := parseMessage(content)
		if err != nil || respond != nil {
			return errMalformed
		}
		h.received.Add(1)
		if k == monitorKind {
			message = bytes.Clone(message)
		}
		h.flushEvents() // events that its publisher may have seen come before it
		h.mu.RLock()
		defer h.mu.RUnlock()
		h.deliverLocal(k, name, message, nil, events)
		return nil
	}
}

// Exchanged returns how many messages went to other nodes, and came from them.
func (h *Hub) PeerMessageCounts() (sent, received uint64) { return h.sent.Load(), h.received.Load() }

// messageWords are the first elements of messages.
var messageTypes = [numKinds][]byte{channelKind: []byte("message"), patternKind: []byte("pmessage"), shardChannelKind: []byte("smessage")}

// encode makes a message, but for its first byte: that tells the protocol
// versions apart, and is all that does.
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
