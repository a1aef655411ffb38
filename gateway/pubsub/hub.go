package pubsub

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/shardtable"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/data/glob"
)

// kind is the type of a subscription. The first three kinds are also indexes into session.ConnSettings.SubKinds.
type kind uint8

const (
	channelKind kind = iota
	patternKind
	shardChannelKind
	monitorKind // used by MONITOR; its only topic has an empty name
	numKinds
)

// topic is a channel or pattern that has subscribers on this node or on a peer.
type topic struct {
	kind     kind
	name     string
	glob     *glob.Pattern // the compiled pattern; nil for a channel, and after the pattern is released
	sequence uint64        // creation order of patterns
	subs     []*subscriber // local subscribers, in subscription order
	remote   []interest    // one entry per peer that has subscribers
}

// indexOf returns the index of a node's entry in t.remote, or -1 if it has none.
func (t *topic) indexOf(node topology.MemberNumber) int {
	return slices.IndexFunc(t.remote, func(i interest) bool { return i.node == node })
}

// Hub holds a node's pub/sub state. It implements session.Hub and engine.Effects, and is safe for concurrent use.
type Hub struct {
	shards    *shardtable.Table
	clock     *clock.Clock
	monitored *atomic.Bool
	net       *peer.Network
	admission *admission.Controller
	// listeners is the number of topics plus len(unfilteredPeers). Keyspace events are not queued while it is zero.
	listeners  atomic.Int64
	slowBursts atomic.Int32 // see burst
	events     eventQueue
	// subscriptionBytes is the approximate memory of the local subscriptions; see hasMemoryFor.
	subscriptionBytes atomic.Int64
	// sent and received count the messages exchanged with other nodes.
	sent, received atomic.Uint64
	lastBatch      atomic.Uint64 // the latest batchHeader.serial
	inboxes        [topology.MaxMembers + 1]inbox

	mu              sync.RWMutex
	topics          [numKinds]map[string]*topic
	patterns        []*topic // in creation order; may include released patterns
	patternSequence uint64   // the number of patterns ever added
	sessions        map[*session.Session]*subscriber
	mailboxes       map[any]*mailbox // keyed by the event loop's worker

	localTopics     [numKinds]int // number of topics with local subscribers
	version         uint64        // incremented whenever the local subscriptions change
	incarnation     uint64        // this node's incarnation
	peers           map[topology.MemberNumber]*peerNode
	unfilteredPeers []topology.MemberNumber // peers that receive every message; copy-on-write
	confirmations   []*confirmation
	// serials holds the serial number of the last update sent to each node. A node's serial is not reset when it is
	// removed from peers, because that node may still remember the last serial that it received.
	serials [topology.MaxMembers + 1]uint64
}

// New returns a hub without subscribers. It must be called before peer connections are opened.
// The hub keeps monitored set while any node has a MONITOR client.
func New(
	shards *shardtable.Table, c *clock.Clock, net *peer.Network, controller *admission.Controller,
	monitored *atomic.Bool,
) *Hub {
	h := &Hub{shards: shards, clock: c, monitored: monitored, net: net, admission: controller,
		sessions: map[*session.Session]*subscriber{}, mailboxes: map[any]*mailbox{},
		peers: map[topology.MemberNumber]*peerNode{}}
	for k := range h.topics {
		h.topics[k] = map[string]*topic{}
	}
	net.Listen(topicInterest, h.receiveInterest)
	net.Listen(topicMessages, h.receiveBatch)
	net.OnOpen(h.onPeerConnected)
	return h
}

// SubscriptionsAllowed implements session.Hub.
func (h *Hub) SubscriptionsAllowed(s *session.Session) bool {
	sub := h.subscriber(s)
	for k := channelKind; sub != nil && k <= shardChannelKind; k++ {
		for name := range sub.topics[k] { // no lock needed: only the session's event loop modifies these maps
			if !s.User.MayUseChannel([]byte(name), k == patternKind) {
				return false
			}
		}
	}
	return true
}

// WriteMessages implements session.Hub.
func (h *Hub) WriteMessages(s *session.Session) {
	if sub := h.subscriber(s); sub != nil {
		sub.flushQueue()
	}
}

// Counts returns the number of subscribed clients on this node, and the numbers of channels, patterns and shard
// channels that they subscribe to.
func (h *Hub) Counts() (clients, channels, patterns, shardChannels int) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return len(h.sessions), h.localTopics[channelKind], h.localTopics[patternKind], h.localTopics[shardChannelKind]
}

// subscribe adds a subscription unless the session already has it.
func (h *Hub) subscribe(s *session.Session, k kind, name []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	sub := h.sessions[s]
	if sub == nil {
		sub = &subscriber{s: s, mailbox: h.acquireMailbox(s.Conn.Worker())}
		h.sessions[s] = sub
	}
	sub.user = s.User.Name
	if !sub.add(k, string(name)) {
		return
	}
	t := h.topics[k][string(name)]
	if t == nil {
		t = h.addTopic(k, string(name))
	}
	h.subscriptionBytes.Add(subscriptionSize(len(name)))
	if t.subs = append(t.subs, sub); len(t.subs) == 1 {
		h.localTopics[k]++
	}
	h.markDirty(topicKey{k, t.name})
}

// addTopic creates a topic. The caller must add a local or remote subscriber to it.
func (h *Hub) addTopic(k kind, name string) *topic {
	t := &topic{kind: k, name: name}
	h.topics[k][name] = t
	h.listeners.Add(1)
	switch k {
	case patternKind:
		compiled := glob.Compile([]byte(name))
		h.patternSequence++
		t.glob, t.sequence = &compiled, h.patternSequence
		h.patterns = append(h.patterns, t)
	case monitorKind:
		h.monitored.Store(true)
	}
	return t
}

// releaseTopic removes a topic if it has no subscribers left.
func (h *Hub) releaseTopic(t *topic) {
	if len(t.subs)+len(t.remote) > 0 {
		return
	}
	delete(h.topics[t.kind], t.name)
	h.listeners.Add(-1)
	switch t.kind {
	case patternKind:
		// Released patterns are removed from the slice in batches, because a disconnecting client may have had a very
		// large number of them.
		t.glob = nil
		if len(h.patterns) > 2*len(h.topics[patternKind]) {
			h.patterns = slices.DeleteFunc(h.patterns, func(t *topic) bool { return t.glob == nil })
		}
	case monitorKind:
		h.monitored.Store(false)
	}
}

// acquireMailbox returns the mailbox of an event loop, creating it if necessary, and increments its reference count.
func (h *Hub) acquireMailbox(worker any) *mailbox {
	mb := h.mailboxes[worker]
	if mb == nil {
		mb = &mailbox{worker: worker}
		h.mailboxes[worker] = mb
	}
	mb.refs++
	return mb
}

// unsubscribe removes a subscription if the session has it.
func (h *Hub) unsubscribe(s *session.Session, k kind, name string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	sub := h.sessions[s]
	if sub == nil || !sub.remove(k, name) {
		return
	}
	h.removeFromTopic(sub, k, name)
	if sub.total() == 0 {
		h.removeSubscriber(sub)
	}
}

// removeFromTopic removes a subscriber from a topic, and releases the topic if no subscribers remain.
func (h *Hub) removeFromTopic(sub *subscriber, k kind, name string) {
	h.subscriptionBytes.Add(-subscriptionSize(len(name)))
	t := h.topics[k][name]
	at := slices.Index(t.subs, sub)
	if t.subs = slices.Delete(t.subs, at, at+1); len(t.subs) == 0 {
		h.localTopics[k]--
	}
	h.markDirty(topicKey{k, t.name})
	h.releaseTopic(t)
}

func (h *Hub) removeSubscriber(sub *subscriber) {
	delete(h.sessions, sub.s)
	if sub.mailbox.refs--; sub.mailbox.refs == 0 {
		delete(h.mailboxes, sub.mailbox.worker)
	}
}

// subscriber returns the subscriber for a session, or nil if it has no subscriptions.
func (h *Hub) subscriber(s *session.Session) *subscriber {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.sessions[s]
}

// subscriptions returns the names of the session's subscriptions of one kind, in subscription order.
func (h *Hub) subscriptions(s *session.Session, k kind) []string {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if sub := h.sessions[s]; sub != nil {
		return sub.names(k)
	}
	return nil
}

// RemoveSession implements session.Hub. If the connection stays open, as after RESET, the client still receives the
// messages that were published before the call.
func (h *Hub) RemoveSession(s *session.Session) {
	sub := h.subscriber(s)
	if sub == nil {
		return
	}
	h.flushEvents()
	h.mu.Lock()
	for k := range numKinds {
		for _, name := range sub.names(k) {
			h.removeFromTopic(sub, k, name)
		}
	}
	h.removeSubscriber(sub)
	h.mu.Unlock()
	h.confirm(s)
	if !s.Conn.Closing() {
		sub.flushQueue()
	}
	sub.close()
}

// activeTopics returns the names of the topics that match filter, or of all topics if filter is nil. If localOnly is
// true, it includes only topics with subscribers on this node.
func (h *Hub) activeTopics(k kind, filter []byte, localOnly bool) []string {
	h.mu.RLock()
	defer h.mu.RUnlock()
	var names []string
	for name, t := range h.topics[k] {
		if (filter == nil || glob.Match(filter, []byte(name), false)) && (!localOnly || len(t.subs) > 0) {
			names = append(names, name)
		}
	}
	slices.SortFunc(names, strings.Compare) // do not expose the map's iteration order
	return names
}

// patternCount returns the number of subscribed patterns in the cluster, or on this node if localOnly is true.
func (h *Hub) patternCount(localOnly bool) int {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if localOnly {
		return h.localTopics[patternKind]
	}
	return len(h.topics[patternKind])
}

// subscriberCount returns the number of subscribers to a topic, excluding pattern subscribers. It counts the whole
// cluster, or only this node if localOnly is true.
func (h *Hub) subscriberCount(k kind, name []byte, localOnly bool) int {
	h.mu.RLock()
	defer h.mu.RUnlock()
	switch t := h.topics[k][string(name)]; {
	case t == nil:
		return 0
	case localOnly:
		return len(t.subs)
	default:
		return t.subscriberCount()
	}
}

// subscriberCount returns the number of subscribers to the topic on all nodes.
func (t *topic) subscriberCount() int {
	n := len(t.subs)
	for i := range t.remote {
		n += int(t.remote[i].count)
	}
	return n
}
