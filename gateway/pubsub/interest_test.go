package pubsub

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/troupedb/troupe/coordinator/shardtable"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard/command"
)

// hubPair connects two hubs. The test delivers interest updates from sender to receiver manually.
type hubPair struct {
	t                *testing.T
	sender, receiver *Hub
}

// newUnconnectedHub returns a hub whose peer network has no connections.
func newUnconnectedHub() *Hub {
	net := peer.New(peer.Options{Table: &command.Table{}})
	shards := shardtable.New(shardtable.Options{})
	return New(shards, nil, net, admission.NewController(nil, nil), new(atomic.Bool))
}

func newHubPair(t *testing.T) *hubPair {
	p := &hubPair{t, newUnconnectedHub(), newUnconnectedHub()}
	p.sender.incarnation, p.receiver.incarnation = 11, 22
	p.sender.peers[2] = &peerNode{number: 2, incarnation: 22, outbox: p.sender.newOutbox(2)}
	p.sender.peers[2].outbound.restart()
	p.resetReceiver()
	return p
}

// resetReceiver discards the receiver's state for the sender, as if the sender had been marked down.
func (p *hubPair) resetReceiver() {
	if prev := p.receiver.peers[1]; prev != nil {
		p.receiver.removePeer(prev)
	}
	p.receiver.peers[1] = &peerNode{number: 1, incarnation: 11, outbox: p.receiver.newOutbox(1)}
	p.receiver.refreshUnfilteredPeers()
}

// setSubscribers sets the number of subscribers to a topic on the sender.
func (p *hubPair) setSubscribers(key topicKey, n int) {
	t := p.sender.topics[key.kind][key.name]
	if t == nil {
		if n == 0 {
			return
		}
		t = p.sender.addTopic(key.kind, key.name)
		p.sender.localTopics[key.kind]++
	}
	if t.subs = make([]*subscriber, n); n == 0 {
		p.sender.localTopics[key.kind]--
		p.sender.releaseTopic(t)
	}
	p.sender.markDirty(key)
}

// nextUpdate returns the sender's next encoded update. mustSend is false if there is none.
func (p *hubPair) nextUpdate() (content []byte, version uint64, mustSend bool) {
	peer := p.sender.peers[2]
	if !peer.outbound.needsFull && len(peer.outbound.dirty) == 0 {
		return nil, 0, false
	}
	update, version := p.sender.nextUpdate(peer)
	return update.append(nil), version, true
}

func (p *hubPair) deliver(content []byte) (applied bool) {
	p.t.Helper()
	update, err := parseInterestUpdate(content)
	if err != nil {
		p.t.Fatal(err)
	}
	return p.receiver.applyUpdate(p.receiver.peers[1], &update) == update.serial
}

// deliverAll delivers updates until the sender has none left.
func (p *hubPair) deliverAll() {
	p.t.Helper()
	for tries := 0; ; tries++ {
		content, version, mustSend := p.nextUpdate()
		switch {
		case !mustSend:
			return
		case p.deliver(content):
			p.sender.peers[2].outbound.ack(version)
		case tries > 3:
			p.t.Fatal("the receiver keeps rejecting updates")
		default:
			p.sender.peers[2].outbound.restart()
		}
	}
}

// checkConverged checks that the receiver's view matches the sender's subscriptions exactly.
func (p *hubPair) checkConverged() {
	p.t.Helper()
	want, got := map[topicKey]int{}, map[topicKey]int{}
	for k := range numKinds {
		for name, t := range p.sender.topics[k] {
			want[topicKey{k, name}] = len(t.subs)
		}
		for name, t := range p.receiver.topics[k] {
			got[topicKey{k, name}] = t.subscriberCount()
		}
	}
	if !maps.Equal(want, got) {
		p.t.Fatalf("the receiver has %v, want %v", got, want)
	}
	if size := p.receiver.peers[1].inbound.size; size != len(want) {
		p.t.Fatalf("the receiver counts %d topics, want %d", size, len(want))
	}
	if n := p.receiver.listeners.Load(); n != int64(len(want)) {
		p.t.Fatalf("listeners = %d, want %d", n, len(want))
	}
	live := 0
	for _, t := range p.receiver.patterns {
		if t.glob != nil {
			live++
		}
	}
	if live != len(p.receiver.topics[patternKind]) || len(p.receiver.patterns) > 2*live {
		p.t.Fatalf("%d patterns exist, but the ordered list has %d entries",
			len(p.receiver.topics[patternKind]), len(p.receiver.patterns))
	}
	if p.sender.peers[2].outbound.acked != p.sender.version {
		p.t.Fatal("the sender's latest version is not acknowledged")
	}
}

// The receiver converges on the sender's subscriptions even if updates are lost, delayed or duplicated, and even if the
// receiver loses its state.
func TestInterestUpdatesConverge(t *testing.T) {
	for seed := range uint64(40) {
		r := rand.New(rand.NewPCG(seed, 1))
		p := newHubPair(t)
		var delayed [][]byte
		for range 60 {
			switch r.IntN(10) {
			case 0:
				p.resetReceiver()
			case 1, 2:
				if len(delayed) > 0 {
					p.deliver(delayed[r.IntN(len(delayed))])
				}
			case 3:
				if content, _, mustSend := p.nextUpdate(); mustSend { // lost or delayed; the sender cannot tell which
					delayed = append(delayed, content)
					p.sender.peers[2].outbound.restart()
				}
			case 4:
				content, version, mustSend := p.nextUpdate()
				p.sender.peers[2].outbound.restart() // a reconnection
				if mustSend && p.deliver(content) {
					p.sender.peers[2].outbound.ack(version)
				}
				if p.sender.peers[2].outbound.acked != 0 {
					t.Fatal("an acknowledgement from before the reconnection was accepted")
				}
			case 5:
				if content, version, mustSend := p.nextUpdate(); mustSend && p.deliver(content) {
					p.sender.peers[2].outbound.ack(version)
				} else if mustSend {
					p.sender.peers[2].outbound.restart()
				}
			default:
				for range r.IntN(2000) / 10 {
					key := topicKey{
						kind(r.IntN(int(monitorKind))), fmt.Sprintf("topic %0*d", 1+r.IntN(300), r.IntN(100)),
					}
					p.setSubscribers(key, r.IntN(3))
				}
			}
		}
		p.setSubscribers(topicKey{channelKind, "last"}, 1)
		p.deliverAll()
		p.checkConverged()
		for _, content := range delayed {
			p.deliver(content)
		}
		p.checkConverged()
	}
}

// A peer is sent every message until its first full update has arrived, and again once it has more than maxInterests
// topics.
func TestUnsyncedPeerReceivesAllMessages(t *testing.T) {
	p := newHubPair(t)
	targets := func() []target { list, _ := p.receiver.appendTargets(nil, channelKind, []byte("x")); return list }
	if got := targets(); len(got) != 1 || got[0] != (target{1, 0}) {
		t.Fatalf("unexpected targets %v", got)
	}
	p.deliverAll()
	if got := targets(); len(got) != 0 {
		t.Fatalf("unexpected targets %v", got)
	}
	p.setSubscribers(topicKey{channelKind, "x"}, 3)
	p.setSubscribers(topicKey{patternKind, "x*"}, 2)
	p.deliverAll()
	if got := targets(); len(got) != 1 || got[0] != (target{1, 5}) {
		t.Fatalf("unexpected targets %v", got)
	}
	p.receiver.peers[1].inbound.size = maxInterests
	p.setSubscribers(topicKey{channelKind, "too much"}, 1)
	p.deliverAll()
	if got, _ := p.receiver.appendTargets(nil, channelKind, []byte("too much")); len(got) != 1 {
		t.Fatalf("unexpected targets %v", got)
	}
	p.receiver.removePeer(p.receiver.peers[1])
	p.receiver.refreshUnfilteredPeers()
	if got, n := targets(), p.receiver.listeners.Load(); len(got) != 0 || n != 0 {
		t.Fatalf("got targets %v and %d listeners, want none", got, n)
	}
}

// The set of changes queued for an unresponsive peer stays bounded under subscription churn.
func TestPendingChangesAreBounded(t *testing.T) {
	p := newHubPair(t)
	p.deliverAll()
	for i := range 3 * maxPendingRemovals {
		key := topicKey{channelKind, fmt.Sprint(i)}
		p.setSubscribers(key, 1)
		p.setSubscribers(key, 0)
		if n := len(p.sender.peers[2].outbound.dirty); n > maxPendingRemovals+1 {
			t.Fatalf("%d changes are pending", n)
		}
	}
	p.setSubscribers(topicKey{channelKind, "last"}, 1)
	p.deliverAll()
	p.checkConverged()
}

func TestMalformedMessages(t *testing.T) {
	update := interestUpdate{flags: updateFirst, incarnation: 1 << 60, serial: 300}
	update.entries = appendEntry(appendEntry(nil, topicKey{patternKind, "a*"}, 7), topicKey{channelKind, ""}, 0)
	encoded := update.append(nil)
	for n := range encoded {
		if got, err := parseInterestUpdate(encoded[:n]); err == nil && len(got.entries) != 0 && len(got.entries) != 5 {
			t.Errorf("an update truncated to %d bytes was accepted", n)
		}
	}
	for _, bad := range [][]byte{nil, {updateFlagsEnd}, {0, 1}, {0, 1, 1, byte(numKinds), 1, 0},
		{0, 1, 1, 0, 1, 2, 'x'}, {0, 1, 1, 0, 0xff, 0xff, 0xff, 0xff, 0x7f, 0}} {
		if _, err := parseInterestUpdate(bad); err == nil {
			t.Errorf("malformed update %x was accepted", bad)
		}
	}
	h := newUnconnectedHub()
	if h.receiveInterest(1, encoded, nil) == nil {
		t.Error("accepted an update that expects no response")
	}
	var response []byte
	if err := h.receiveInterest(1, encoded, func(b []byte) { response = b }); err != nil ||
		!bytes.Equal(response, []byte{0}) {
		t.Errorf("an unknown peer got response %x (error: %v), want 00", response, err)
	}
}

func FuzzInterestUpdate(f *testing.F) {
	f.Add([]byte{updateFirst | updateFull | updateLast, 1, 1, 0, 1, 1, 'x'})
	f.Fuzz(func(t *testing.T, b []byte) {
		update, err := parseInterestUpdate(b)
		if err != nil {
			return
		}
		var names []string
		p := newHubPair(t)
		p.receiver.applyUpdate(p.receiver.peers[1], &update)
		update.each(func(_ kind, name []byte, _ uint32) { names = append(names, string(name)) })
		for k := range numKinds {
			for name := range p.receiver.topics[k] {
				if !slices.Contains(names, name) {
					t.Fatalf("topic %q was not in the update", name)
				}
			}
		}
	})
}
