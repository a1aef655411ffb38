package archiver

import (
	"context"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/backup/archiver/rounds"
)

// The times in manifests never decrease, so one wrong clock must not be able to move them into the future.

const (
	// clockTimeout is how long a voter has to report its time, and thus limits the error of the median.
	clockTimeout = 500 * time.Millisecond
	// maxClockDeviation is how far the node's clock may be from the median and still be used.
	maxClockDeviation = 2 * clockTimeout
)

// readClocks notes the median of the voters' clocks, as the time at which Clock.Elapsed was zero. Of two middle values
// it takes the earlier. It keeps the previous result unless most voters respond.
func (s *Service) readClocks(ctx context.Context, cluster Cluster) {
	topo, query := cluster.Topology(), rounds.Broadcast{Timeout: clockTimeout}
	for _, number := range topo.Voters {
		if m := topo.Member(number); m != nil && m.State != topology.Down {
			query.Calls = append(query.Calls, rounds.Call{To: m, Request: rounds.Request{Step: rounds.ReadClock}})
		}
	}
	var times []time.Time
	asked := s.opts.Clock.Elapsed()
	for _, result := range s.broadcast(ctx, cluster, query) {
		if result.Err == nil {
			times = append(times, result.Time.Round(0)) // This drops the monotonic reading.
		}
	}
	if 2*len(times) > len(topo.Voters) && s.opts.Clock.Elapsed()-asked < maxClockDeviation {
		slices.SortFunc(times, time.Time.Compare)
		s.clockOrigin.Store(new(times[(len(times)-1)/2].Add(-asked)))
	}
}

// now returns the time for a manifest. That is the node's own time, which is more precise, unless it deviates from the
// median of the voters' clocks.
func (s *Service) now() time.Time {
	own, origin := s.opts.Clock.Now(), s.clockOrigin.Load()
	if origin != nil {
		if median := origin.Add(s.opts.Clock.Elapsed()); own.Sub(median).Abs() > maxClockDeviation {
			return median
		}
	}
	return own
}
