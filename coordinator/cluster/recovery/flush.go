package recovery

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

// Durability describes which disks hold a set of changes.
type Durability struct {
	Primaries bool // The changes are on the disks of all primaries.
	Replicas  int  // The changes are on the disks of at least this many replicas.
}

// flushTimeout limits the duration of a Flush.
const flushTimeout = 3 * maxAge

// Flush makes all earlier changes durable on every node that has a disk, and returns the durability achieved.
func Flush(ctx context.Context, c Cluster, topo *topology.Topology) (Durability, error) {
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	nodes := slices.DeleteFunc(slices.Clone(topo.Members), func(m topology.Member) bool {
		return m.DiskID == 0 || m.State == topology.Down || topo.IsRelieved(m.Number)
	})
	r := Request{Step: stepFlushAdvance, Point: catalog.RecoveryPoint{LayoutVersion: topo.LayoutVersion()}}
	responses, err := broadcast(ctx, c, nodes, r)
	if err == nil {
		r.Step, r.Point.Positions = stepFlushSync, positions(nodes, responses)
		_, err = broadcast(ctx, c, nodes, r)
	}
	if err != nil {
		return Durability{}, err
	}
	synced := map[topology.MemberNumber]bool{}
	for i := range nodes {
		synced[nodes[i].Number] = true
	}
	durability := Durability{Primaries: true, Replicas: topology.MaxReplicationFactor - 1}
	for i := range topo.Members {
		if n := topo.Members[i].Number; slices.ContainsFunc(topo.Assignments, func(a topology.Assignment) bool {
			return a.Primary == n
		}) {
			durable := topo.ReplicaCount(n, func(replica topology.MemberNumber) bool { return synced[replica] })
			durability = Durability{durability.Primaries && synced[n], min(durability.Replicas, durable)}
		}
	}
	return durability, nil
}

// Flusher lets any number of clients share flushes, and runs one flush at a time. Its Flush field must be set before
// use.
type Flusher struct {
	Flush func() Durability

	mu                sync.Mutex
	started, finished uint64 // numbers of flushes started and finished
	last              Durability
}

// Watch returns a function for polling the durability of the changes made before Watch was called. The function returns
// their known durability and whether it satisfies wanted. If not, the function starts another flush when one is due. It
// never blocks and must not be called concurrently.
func (f *Flusher) Watch(wanted Durability) func() (durability Durability, enough bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	next, durability, due := f.started+1, Durability{}, time.Now()
	return func() (Durability, bool) {
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.finished >= next {
			durability, next, due = Durability{durability.Primaries || f.last.Primaries,
				max(durability.Replicas, f.last.Replicas)}, f.finished+1, time.Now().Add(pointInterval)
		}
		enough := (durability.Primaries || !wanted.Primaries) && durability.Replicas >= wanted.Replicas
		if !enough && f.started == f.finished && !time.Now().Before(due) {
			f.started++
			go f.run()
		}
		return durability, enough
	}
}

func (f *Flusher) run() {
	durability := f.Flush()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.last, f.finished = durability, f.started
}
