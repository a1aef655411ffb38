package marks

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// Durable tells where changes survive a loss of power.
type Durable struct {
	Primaries bool // on the disks of all shards' owners
	Replicas  int  // on those of so many other nodes at least
}

// flushFor bounds a Flush.
const flushTimeout = 3 * maxAge

// Flush makes all changes durable that were made before the call, on all nodes that have a disk.
func Flush(ctx context.Context, c Cluster, d *directory.Topology) (Durable, error) {
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	nodes := slices.DeleteFunc(slices.Clone(d.Members), func(m directory.Member) bool {
		return m.DiskID == 0 || m.State == directory.Down
	})
	r := Request{Step: stepOutlast, Mark: catalog.RecoveryPoint{Layout: d.LayoutVersion()}}
	responses, err := askAll(ctx, c, nodes, r)
	if err == nil {
		r.Step, r.Mark.Positions = stepSync, positions(nodes, responses)
		responses, err = askAll(ctx, c, nodes, r)
	}
	if err != nil {
		return Durable{}, err
	}
	replicas := map[directory.MemberNumber]bool{}
	for i, a := range responses {
		replicas[nodes[i].Number] = a.Copies
	}
	is := Durable{Primaries: true, Replicas: directory.MaxReplicationFactor - 1}
	for i := range d.Members {
		if n := d.Members[i].Number; slices.ContainsFunc(d.Assignments, func(a directory.Assignment) bool { return a.Primary == n }) {
			_, synced := replicas[n]
			kept := slices.DeleteFunc(d.InSyncReplicas(n), func(m *directory.Member) bool { return !replicas[m.Number] })
			is = Durable{is.Primaries && synced, min(is.Replicas, len(kept))}
		}
	}
	return is, nil
}

// Flusher runs one Flush at a time, for any number of clients. Set Flush before it is used.
type Flusher struct {
	Flush func() Durable

	mu           sync.Mutex
	begun, ended uint64 // numbers of flushes
	last         Durable
}

// Watch returns a function which tells how durable the changes from before this call are known to be, and whether that is as
// much as wanted. If not it sees to another flush. It never waits. One goroutine at a time may call it.
func (f *Flusher) Watch(wanted Durable) func() (is Durable, enough bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	next, is, due := f.begun+1, Durable{}, time.Now()
	return func() (Durable, bool) {
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.ended >= next {
			is, next, due = Durable{is.Primaries || f.last.Primaries, max(is.Replicas, f.last.Replicas)}, f.ended+1, time.Now().Add(every)
		}
		enough := (is.Primaries || !wanted.Primaries) && is.Replicas >= wanted.Replicas
		if !enough && f.begun == f.ended && !time.Now().Before(due) {
			f.begun++
			go f.run()
		}
		return is, enough
	}
}

func (f *Flusher) run() {
	is := f.Flush()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.last, f.ended = is, f.begun
}
