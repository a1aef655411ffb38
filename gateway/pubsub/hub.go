package pubsub

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/data/glob"
)

// kind is the kind of a subscription, and an index of session.ConnSettings.SubKinds.
type kind uint8

const (
	channelKind kind = iota
	patternKind
	shardChannelKind
	monitorKind // what MONITOR listens to: its only topic has no name
	numKinds
)

// topic is one channel or pattern that somebody listens to, here or on other nodes.
type topic struct {
	kind     kind
	name     string
	glob     *glob.Pattern // nil unless this is a pattern that has listeners
	sequence uint64        // orders the patterns
	subs     []*subscriber // in the order in which they subscribed
	remote   []interest    // one for each node
}

// indexOf returns where the interest of a node is, -1: it has none.
func (t *topic) indexOf(node topology.MemberNumber) int {
	return slices.IndexFunc(t.remote, func(i interest) bool { return i.node == node })
}

// Hub is the pub/sub part of a node. It implements session.Hub and
// engine.Effects.
type Hub struct {
	server *session.Server
	// listeners counts topics, and peers that get everything. If there are none, keyspace events
	// are not queued.
	listeners atomic.Int64
	events    eventQueue
	// sent and taken count messages to and from other nodes.
	sent, received atomic.Uint64

	mu              sync.RWMutex
	topics          [numKinds]map[string]*topic
	patterns        []*topic // in the order in which they came to be, including some that were released
	patternSequence uint64   // the number of patterns that were ever added
	sessions        map[*session.Session]*subscriber
	mailboxes       map[any]*mailbox // by the loop's worker

	localTopics     [numKinds]int // topics that somebody listens to here
	version         uint64        // grows with each change of who listens here
	incarnation     uint64        // of this node's process
	peers           map[topology.MemberNumber]*peerNode
	unfilteredPeers []topology.MemberNumber // peers that get everything; replaced, not changed
	confirmations   []*confirmation
	// serials are the numbers of the last lists sent, by node. They grow even after this node has
	// forgotten a peer: that may still remember this node.
	serials [topology.MaxMembers + 1]uint64
}

// New returns a hub without listeners.
func New() *Hub {
	h := &Hub{sessions: map[*session.Session]*subscriber{}, mailboxes: map[any]*mailbox{}, peers: map[topology.MemberNumber]*peerNode{}}
	for k := range h.topics {
		h.topics[k] = map[string]*topic{}
	}
	return h
}

// Attach joins the hub to its node, once, before there are clients.
func (h *Hub) Attach(srv *session.Server) {
	h.server = srv
	srv.Hub, srv.ACL.SubscriptionsAllowed = h, subscriptionsAllowed
	if srv.PeerNet != nil {
		srv.PeerNet.Listen(topicInterest, h.receiveInterest)
		srv.PeerNet.Listen(topicMessage, h.peerListener(false))
		srv.PeerNet.Listen(topicEvent, h.peerListener(true))
		srv.PeerNet.OnOpen(h.onPeerConnected)
	}
}

// of returns the hub of a session's node.
func hubOf(s *session.Session) *Hub { return s.Server.Hub.(*Hub) }

// mayListen implements session.Guard.MayListen.
func subscriptionsAllowed(s *session.Session) bool {
	sub := hubOf(s).subscriber(s)
	for k := channelKind; sub != nil && k <= shardChannelKind; k++ {
		for name := range sub.topics[k] { // only the session's own loop changes them
			if !s.User.MayUseChannel([]byte(name), k == patternKind) {
				return false
			}
		}
	}
	return true
}

// Counts implements session.Hub.
func (h *Hub) Counts() (clients, channels, patterns, shardChannels int) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return len(h.sessions), h.localTopics[channelKind], h.localTopics[patternKind], h.localTopics[shardChannelKind]
}

// subscribe adds a subscription, unless the session has it.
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
	if t.subs = append(t.subs, sub); len(t.subs) == 1 {
		h.localTopics[k]++
	}
	h.markDirty(topicKey{k, t.name})
}

// topic adds a topic. The caller gives it a listener.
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
		h.server.Env.Monitored.Store(true)
	}
	return t
}

// release removes a topic that has no listeners.
func (h *Hub) releaseTopic(t *topic) {
	if len(t.subs)+len(t.remote) > 0 {
		return
	}
	delete(h.topics[t.kind], t.name)
	h.listeners.Add(-1)
	switch t.kind {
	case patternKind:
		// Released patterns are removed in batches, because a client that leaves may have very many.
		if t.glob = nil; len(h.patterns) > 2*len(h.topics[patternKind]) {
			h.patterns = slices.DeleteFunc(h.patterns, func(t *topic) bool { return t.glob == nil })
		}
	case monitorKind:
		h.server.Env.Monitored.Store(false)
	}
}

// boxOf returns the mailbox of a loop for one more subscriber.
func (h *Hub) acquireMailbox(worker any) *mailbox {
	b := h.mailboxes[worker]
	if b == nil {
		b = &mailbox{worker: worker}
		h.mailboxes[worker] = b
	}
	b.refs++
	return b
}

// unsubscribe removes a subscription, if the session has it.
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

// drop removes a subscriber from a topic, and a topic without listeners from the hub.
func (h *Hub) removeFromTopic(sub *subscriber, k kind, name string) {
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

// subscriber returns a session's listener, or nil.
func (h *Hub) subscriber(s *session.Session) *subscriber {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.sessions[s]
}

// subscribed returns what the session listens to, in the order in which it
// subscribed.
func (h *Hub) subscriptions(s *session.Session, k kind) []string {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if sub := h.sessions[s]; sub != nil {
		return sub.names(k)
	}
	return nil
}

// Leave implements session.Hub. A connection that goes on (RESET) gets what was published before.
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
	h.syncPeers()
	if !s.Conn.Closing() {
		sub.flushQueue()
	}
	sub.close()
}

// active returns the names of topics that match filter, or all without one: of the
// whole cluster, or of clients here.
func (h *Hub) activeTopics(k kind, filter []byte, localOnly bool) []string {
	h.mu.RLock()
	defer h.mu.RUnlock()
	var names []string
	for name, t := range h.topics[k] {
		if (filter == nil || glob.Match(filter, []byte(name), false)) && (!localOnly || len(t.subs) > 0) {
			names = append(names, name)
		}
	}
	slices.SortFunc(names, strings.Compare) // map order must not be seen
	return names
}

// patternCount returns how many patterns there are in the whole cluster, or here.
func (h *Hub) patternCount(localOnly bool) int {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if localOnly {
		return h.localTopics[patternKind]
	}
	return len(h.topics[patternKind])
}

// listening returns how many clients have subscribed to a topic itself, in the whole
// cluster or here.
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

// count returns how many listen to a topic on all nodes.
func (t *topic) subscriberCount() int {
	n := len(t.subs)
	for i := range t.remote {
		n += int(t.remote[i].count)
	}
	return n
}
