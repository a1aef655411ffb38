package recovery

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Catalog stores the latest recovery point.
type Catalog interface {
	// LastPoint returns the latest recovery point in this node's copy of the catalog.
	LastPoint() catalog.RecoveryPoint
	// SetPoint commits a new recovery point to the catalog.
	SetPoint(ctx context.Context, next catalog.RecoveryPoint) error
}

// Cluster gives the leader access to the catalog and to the other nodes.
type Cluster interface {
	Catalog
	// LeaderTopology returns the topology if this node leads the catalog, and nil otherwise.
	LeaderTopology() *topology.Topology
	// Serving reports whether the leader is receiving the heartbeats of any data node that is not down.
	Serving() bool
	// Voided returns a channel that receives a value after an entry, such as a split, has ended the recovery point.
	Voided() <-chan struct{}
	// Register sets the handler for the requests that this node receives.
	Register(Handler)
	// Send calls the handler of a member.
	Send(ctx context.Context, to *topology.Member, r Request) (Response, error)
}

// Handler responds to a Request. Calls may overlap.
type Handler func(context.Context, Request) (Response, error)

const (
	// pointInterval is the time between recovery points. The shorter retryInterval applies after a failed attempt or
	// while a node is waiting for a new recovery point.
	pointInterval = time.Second
	retryInterval = 100 * time.Millisecond
	// maxAge is how long a recovery point stays valid if it cannot be replaced. Rolling back any further would lose too
	// much data. It does not apply while no data node is serving, because nothing is written then.
	maxAge = 5 * time.Second
)

// errDisabled means that the cluster does not need recovery points or cannot create them.
var errDisabled = errors.New("recovery points require at least two nodes, all with --dir and appendfsync everysec")

// errAllDown means that only witnesses are up.
var errAllDown = errors.New("all data nodes are down")

// leader creates recovery points.
type leader struct {
	Cluster
	hold        time.Duration
	lastCurrent time.Time // when the latest recovery point was last known to be up to date
}

// RunLeader creates recovery points whenever this node leads the catalog, until ctx is done.
func RunLeader(ctx context.Context, c Cluster, log *slog.Logger) {
	l := leader{c, changelog.MinHold, time.Now()}
	for pause := pointInterval; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		case <-c.Voided():
		}
		began, topo := time.Now(), c.LeaderTopology()
		if pause = pointInterval; topo == nil {
			l.lastCurrent = began
			continue
		}
		// If no new recovery point can be created, the old one is invalidated: at once if recovery points are disabled,
		// and otherwise once it is too old.
		wanted, err := l.createPoint(ctx, topo)
		disabled, tooOld := errors.Is(err, errDisabled), time.Since(l.lastCurrent) > maxAge && c.Serving()
		if err == nil {
			l.lastCurrent = began
		} else if len(c.LastPoint().Positions) > 0 && (disabled || tooOld) && l.invalidate(ctx) && !disabled {
			log.Warn("cannot create a recovery point; a cluster-wide power loss may now leave transactions partially "+
				"applied", "error", err)
		}
		if pause = max(retryInterval, pointInterval-time.Since(began)); wanted ||
			err != nil && !disabled && time.Since(l.lastCurrent) < maxAge {
			pause = retryInterval
		}
	}
}

// invalidate clears the latest recovery point and reports whether it succeeded.
func (l *leader) invalidate(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, pointInterval)
	defer cancel()
	return l.SetPoint(ctx, catalog.RecoveryPoint{}) == nil
}

// createPoint creates a recovery point if any log or the topology has changed, or a node is waiting for one. wanted
// reports whether a node was waiting.
func (l *leader) createPoint(ctx context.Context, topo *topology.Topology) (wanted bool, err error) {
	nodes := slices.DeleteFunc(slices.Clone(topo.Members), func(m topology.Member) bool {
		return m.Witness || m.State == topology.Down || topo.IsRelieved(m.Number)
	})
	switch {
	case len(nodes) == 0:
		return false, errAllDown
	case slices.ContainsFunc(nodes, func(m topology.Member) bool { return m.DiskID == 0 }):
		return false, errDisabled
	}
	ctx, cancel := context.WithTimeout(ctx, maxAge)
	defer cancel()
	last := l.LastPoint()
	r := Request{Step: StepProbe, Round: rand.Uint64(), Hold: l.hold,
		Point: catalog.RecoveryPoint{Number: last.Number, LayoutVersion: topo.LayoutVersion()}}
	responses, err := broadcast(ctx, l, nodes, r)
	// A single node that does not respond may be the last one to be marked down after a power failure.
	if len(nodes) == 1 && err == nil ||
		slices.ContainsFunc(responses, func(resp Response) bool { return resp.Disabled }) {
		return false, errDisabled
	}
	wanted = slices.ContainsFunc(responses, func(resp Response) bool { return resp.Waiting })
	if err != nil || !wanted && last.Epoch == topo.Epoch && slices.Equal(positions(nodes, responses), last.Positions) {
		return false, err
	}
	r.Step = StepHold
	if responses, err = broadcast(ctx, l, nodes, r); err != nil {
		return false, err // The nodes release their output when the hold expires.
	}
	r.Step, r.Point.Positions = StepSync, positions(nodes, responses)
	if responses, err = broadcast(ctx, l, nodes, r); err != nil {
		l.hold = min(2*l.hold, changelog.MaxHold)
		return false, err
	}
	l.hold = max(l.hold/2, changelog.MinHold)
	r.Point.Epoch = topo.Epoch
	for _, resp := range responses {
		r.Point.Epoch = min(r.Point.Epoch, resp.Epoch)
	}
	return wanted, l.SetPoint(ctx, r.Point)
}

// broadcast sends a request to all nodes concurrently and collects their responses.
func broadcast(ctx context.Context, c Cluster, nodes []topology.Member, r Request) ([]Response, error) {
	responses, errs := make([]Response, len(nodes)), make([]error, len(nodes))
	var wg sync.WaitGroup
	for i := range nodes {
		wg.Go(func() {
			request := r
			request.To = nodes[i].IncarnationID
			if responses[i], errs[i] = c.Send(ctx, &nodes[i], request); errs[i] != nil {
				errs[i] = fmt.Errorf("%s: %w", nodes[i].Name, errs[i])
			}
		})
	}
	wg.Wait()
	return responses, errors.Join(errs...)
}

func positions(nodes []topology.Member, responses []Response) (result []catalog.LogPosition) {
	for i, resp := range responses {
		result = append(result, catalog.LogPosition{IncarnationID: nodes[i].IncarnationID, Position: resp.Position})
	}
	return result
}
