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
	"github.com/troupedb/troupe/coordinator/catalog"
)

// Catalog keeps the last mark.
type Catalog interface {
	// Last is catalog.LastMark, by this node's replica.
	LastPoint() catalog.RecoveryPoint
	// Set carries out a catalog.NewMark.
	SetPoint(ctx context.Context, next catalog.RecoveryPoint) error
}

// Cluster is what the leader makes marks with.
type Cluster interface {
	Catalog
	// Led returns the directory if this node leads the catalog, else nil.
	LeaderTopology() *topology.Topology
	// Ask calls Node.Answer at a member.
	Send(ctx context.Context, to *topology.Member, r Request) (Response, error)
}

const (
	// every is the time between two marks, and again that to the next attempt if one has failed or a node waits.
	pointInterval = time.Second
	retryInterval = 100 * time.Millisecond
	// firstHold is how long a node holds output back for the others. That doubles with each mark that it was too short for, up to maxHold.
	minHold = 50 * time.Millisecond
	maxHold = 400 * time.Millisecond
	// maxAge is how long a mark counts while no other can be made. Going back to an older one would lose too much.
	maxAge = 5 * time.Second
)

// errUnmarked: the cluster needs no marks, or can have none.
var errDisabled = errors.New("marks are for two nodes or more, all with a --dir and appendfsync everysec")

// leader makes marks.
type leader struct {
	Cluster
	hold        time.Duration
	lastCurrent time.Time // when the last mark was known to be up to date
}

// Lead makes marks whenever this node leads the catalog, until ctx ends.
func RunLeader(ctx context.Context, c Cluster, log *slog.Logger) {
	l := leader{c, minHold, time.Now()}
	for pause := pointInterval; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
		began, d := time.Now(), c.LeaderTopology()
		if pause = pointInterval; d == nil {
			l.lastCurrent = began
			continue
		}
		wanted, err := l.createPoint(ctx, d)
		disabled := errors.Is(err, errDisabled)
		if err == nil {
			l.lastCurrent = began
		} else if len(c.LastPoint().Positions) > 0 && (disabled || time.Since(l.lastCurrent) > maxAge) && l.invalidate(ctx) && !disabled {
			log.Warn("the nodes cannot mark a moment that all disks have: a loss of power of all of them may now leave half a transaction", "error", err)
		}
		if pause = max(retryInterval, pointInterval-time.Since(began)); wanted || err != nil && !disabled && time.Since(l.lastCurrent) < maxAge {
			pause = retryInterval
		}
	}
}

// giveUp ends the last mark, and tells whether it could.
func (l *leader) invalidate(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, pointInterval)
	defer cancel()
	return l.SetPoint(ctx, catalog.RecoveryPoint{}) == nil
}

// mark makes a mark, unless nothing has changed. wanted tells that a node waits for marks.
func (l *leader) createPoint(ctx context.Context, d *topology.Topology) (wanted bool, err error) {
	nodes := slices.DeleteFunc(slices.Clone(d.Members), func(m topology.Member) bool { return m.Witness || m.State == topology.Down })
	if len(nodes) < 2 || slices.ContainsFunc(nodes, func(m topology.Member) bool { return m.DiskID == 0 }) {
		return false, errDisabled
	}
	ctx, cancel := context.WithTimeout(ctx, maxAge)
	defer cancel()
	last := l.LastPoint()
	r := Request{Step: StepProbe, Round: rand.Uint64(), Hold: l.hold, Mark: catalog.RecoveryPoint{Number: last.Number, LayoutVersion: d.LayoutVersion()}}
	responses, err := broadcast(ctx, l, nodes, r)
	if slices.ContainsFunc(responses, func(a Response) bool { return a.Off }) {
		return false, errDisabled
	}
	wanted = slices.ContainsFunc(responses, func(a Response) bool { return a.Waits })
	if err != nil || !wanted && slices.Equal(positions(nodes, responses), last.Positions) {
		return false, err
	}
	r.Step = StepHold
	if responses, err = broadcast(ctx, l, nodes, r); err != nil {
		return false, err // the nodes let go by themselves
	}
	r.Step, r.Mark.Positions = StepSync, positions(nodes, responses)
	if _, err = broadcast(ctx, l, nodes, r); err != nil {
		l.hold = min(2*l.hold, maxHold)
		return false, err
	}
	l.hold = max(l.hold/2, minHold)
	return wanted, l.SetPoint(ctx, r.Mark)
}

// askAll asks the nodes at the same time.
func broadcast(ctx context.Context, c Cluster, nodes []topology.Member, r Request) ([]Response, error) {
	responses, errs := make([]Response, len(nodes)), make([]error, len(nodes))
	var all sync.WaitGroup
	for i := range nodes {
		all.Go(func() {
			request := r
			request.To = nodes[i].IncarnationID
			if responses[i], errs[i] = c.Send(ctx, &nodes[i], request); errs[i] != nil {
				errs[i] = fmt.Errorf("%s: %w", nodes[i].Name, errs[i])
			}
		})
	}
	all.Wait()
	return responses, errors.Join(errs...)
}

func positions(nodes []topology.Member, responses []Response) (all []catalog.LogPosition) {
	for i, a := range responses {
		all = append(all, catalog.LogPosition{IncarnationID: nodes[i].IncarnationID, Position: a.Position, BootID: a.Boot})
	}
	return all
}
