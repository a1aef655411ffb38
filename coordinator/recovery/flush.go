package recovery

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// Durable tells where changes survive a loss of power.
type Durability struct {
	Primaries bool // on the disks of all shards' owners
	Replicas  int  // on those of so many other nodes at least
}

// flushFor bounds a Flush.
const flushTimeout = 3 * maxAge

// Flush makes all changes durable that were made before the call, on all nodes that have a disk.
func Flush(ctx context.Context, c Cluster, d *topology.Topology) (Durability, error) {
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	nodes := slices.DeleteFunc(slices.Clone(d.Members), func(m topology.Member) bool {
		return m.DiskID == 0 || m.State == topology.Down
	})
	r := Request{Step: stepFlushAdvance, Mark: catalog.RecoveryPoint{LayoutVersion: d.LayoutVersion()}}
	responses, err := broadcast(ctx, c, nodes, r)
	if err == nil {
		r.Step, r.Mark.Positions = stepFlushSync, positions(nodes, responses)
		responses, err = broadcast(ctx, c, nodes, r)
	}
	if err != nil {
		return Durability{}, err
	}
	replicas := map[topology.MemberNumber]bool{}
	for i, a := range responses {
		replicas[nodes[i].Number] = a.Copies
	}
	durability := Durability{Primaries: true, Replicas: topology.MaxReplicationFactor - 1}
	for i := range d.Members {
		if n := d.Members[i].Number; slices.ContainsFunc(d.Assignments, func(a topology.Assignment) bool { return a.Primary == n }) {
			_, synced := replicas[n]
			durable := slices.DeleteFunc(d.InSyncReplicas(n), func(m *topology.Member) bool { return !replicas[m.Number] })
			durability = Durability{durability.Primaries && synced, min(durability.Replicas, len(durable))}
		}
	}
	return durability, nil
}

// Flusher runs one Flush at a time, for any number of clients. Set Flush before it is used.
type Flusher struct {
	Flush func() Durability

	mu                sync.Mutex
	started, finished uint64 // numbers of flushes
	last              Durability
}

// Watch returns a function which tells how durable the changes from before this call are known to be, and whether that is as
// much as wanted. If not it sees to another flush. It never waits. One goroutine at a time may call it.
func (f *Flusher) Watch(wanted Durability) func() (durability Durability, enough bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	next, durability, due := f.started+1, Durability{}, time.Now()
	return func() (Durability, bool) {
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.finished >= next {
			durability, next, due = Durability{durability.Primaries || f.last.Primaries, max(durability.Replicas, f.last.Replicas)}, f.finished+1, time.Now().Add(pointInterval)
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
