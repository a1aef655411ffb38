package cluster

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/actors/transport"
)

var errNotServing = errors.New("the node is not serving yet")

// ProbeDisks has the other running data nodes test their disks. It returns the nodes whose disks work within the given
// time, which includes those without one, and reports whether they are the majority of the nodes that were asked.
func (c *Cluster) ProbeDisks(ctx context.Context, limit time.Duration) (working []topology.MemberNumber, most bool) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	topo := c.store.topology()
	others := slices.DeleteFunc(slices.Clone(topo.Members), func(m topology.Member) bool {
		return m.Number == topo.Self || m.Witness || m.State == topology.Down
	})
	errs := make([]error, len(others))
	var wg sync.WaitGroup
	for i := range others {
		wg.Go(func() { _, errs[i] = c.net.transport.Request(ctx, c.net.actorAddr(&others[i]), kindProbeDisk, nil) })
	}
	wg.Wait()
	for i, err := range errs {
		if err == nil {
			working = append(working, others[i].Number)
		}
	}
	return working, len(working) > len(others)/2
}

// handleProbeDisk responds to a request of ProbeDisks.
func (ld *localData) handleProbeDisk(ctx context.Context, _ transport.From, _ []byte) ([]byte, error) {
	switch {
	case ld.self.serving.Load() == nil:
		return nil, errNotServing
	case ld.opts.Disk == nil:
		return nil, nil
	}
	deadline, _ := ctx.Deadline() // Every request has one.
	return nil, ld.opts.Disk.Probe(2 * time.Until(deadline))
}
