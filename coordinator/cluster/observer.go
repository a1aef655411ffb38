package cluster

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/slownode"
)

const (
	// maxPingInterval is the longest time between a response and the next ping. The actual time is random, so that the
	// pings cannot fall into step with a node that is paused periodically.
	maxPingInterval = time.Second
	// pingTimeout limits a ping.
	pingTimeout = 2 * time.Second
	// maxUsualRoundTrip is the most that is subtracted from a round trip for the distance to a node.
	maxUsualRoundTrip = 100 * time.Millisecond
)

// observer measures the responses of the members that follow this node in the order of their numbers. A ping bypasses
// the event loops and the shards, so it is delayed by a starved process or a slow network, but not by queued commands.
type observer struct {
	tasks *taskGroup
	store *store
	net   *nodeNetwork

	mu       sync.Mutex
	subjects map[string]*subject // by member ID
	latest   [slownode.Observers]slownode.Observation
}

// subject is a member that has been pinged.
type subject struct {
	shortest time.Duration // round trip
	delays   slownode.Window
}

func (o *observer) start() {
	o.subjects = map[string]*subject{}
	for rank := range slownode.Observers {
		o.tasks.start(func() {
			for {
				select {
				case <-o.tasks.ctx.Done():
					return
				case <-time.After(rand.N(maxPingInterval)):
					o.ping(rank)
				}
			}
		})
	}
}

// ping measures one response of the member with the given rank among those that follow this node.
func (o *observer) ping(rank int) {
	topo := o.store.topology()
	m, began := follower(topo, rank), time.Now()
	if m != nil {
		ctx, cancel := context.WithTimeout(o.tasks.ctx, pingTimeout)
		defer cancel()
		_, err := o.net.transport.Request(ctx, o.net.actorAddr(m), kindPing, nil)
		if err != nil && time.Since(began) < maxUsualRoundTrip {
			return // The node may have stopped, which says nothing about its speed.
		}
	}
	roundTrip := time.Since(began)
	o.mu.Lock()
	defer o.mu.Unlock()
	if m == nil {
		o.latest[rank] = slownode.Observation{}
		return
	}
	if o.subjects[m.ID] == nil {
		maps.DeleteFunc(o.subjects, func(id string, _ *subject) bool {
			return !slices.ContainsFunc(topo.Members, func(m topology.Member) bool { return m.ID == id })
		})
		o.subjects[m.ID] = &subject{shortest: maxUsualRoundTrip}
	}
	s := o.subjects[m.ID]
	s.shortest = min(s.shortest, roundTrip)
	s.delays.Add((roundTrip - s.shortest).Milliseconds())
	o.latest[rank] = slownode.Observation{Member: m.Number, Millis: s.delays.Delay()}
}

// follower returns the member with the given rank among those that follow the local one and are not down, or nil. The
// first member follows the last.
func follower(topo *topology.Topology, rank int) *topology.Member {
	if topo == nil {
		return nil
	}
	self := slices.IndexFunc(topo.Members, func(m topology.Member) bool { return m.Number == topo.Self })
	for i := 1; self >= 0 && i < len(topo.Members); i++ {
		if m := &topo.Members[(self+i)%len(topo.Members)]; m.State != topology.Down {
			if rank--; rank < 0 {
				return m
			}
		}
	}
	return nil
}

// observations returns the results for the next heartbeat.
func (o *observer) observations() (list []slownode.Observation) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, latest := range o.latest {
		isListed := slices.ContainsFunc(list, func(o slownode.Observation) bool { return o.Member == latest.Member })
		if latest.Member != 0 && !isListed {
			list = append(list, latest)
		}
	}
	return list
}
