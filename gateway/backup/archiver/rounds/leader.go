package rounds

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/storage/archive"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// View is what a Leader knows about its node and cluster at the time of an event.
type View struct {
	Now      time.Time     // the cluster's wall clock, for the times in manifests
	Elapsed  time.Duration // a monotonic clock, for everything else
	Random   uint64
	Topology *topology.Topology
	Owner    archive.Owner
	// Interval and Retention are the values of backup-interval and backup-retention.
	Interval, Retention time.Duration
	// Loading is true while an import or a standby has delivered only some of the cluster's keys.
	Loading bool
	// State returns the cluster's current state.
	State func() *archive.State
}

const (
	// idleInterval is the time between manifests while nothing changes. They show that the owner is alive.
	idleInterval = 10 * time.Second
	// After a failure, the delay before the next attempt doubles from minRetryDelay to maxRetryDelay.
	minRetryDelay = 200 * time.Millisecond
	maxRetryDelay = 5 * time.Second
	// While a client waits for a point, the delay is urgentRetryDelay for the first urgentPeriod of failures, because a
	// move or a split fails rounds only briefly.
	urgentRetryDelay = 20 * time.Millisecond
	urgentPeriod     = time.Second
	// failingAfter is how long rounds must have failed before that is announced. A failover takes less.
	failingAfter = 5 * time.Second
	probeTimeout = time.Second
	// The time limit of an upload doubles from minUploadTimeout to maxUploadTimeout while uploads fail, because the
	// backlogs grow in the meantime.
	minUploadTimeout = 8 * time.Second
	maxUploadTimeout = 512 * time.Second
	// maxInlineBytes is the size up to which a node's sections go into the manifest, which saves a request.
	maxInlineBytes = 64 << 10
	// maxDemands limits the requests for a restore point that one round serves.
	maxDemands = 4096
	// maxPointAge keeps the arithmetic on the age of a point from overflowing.
	maxPointAge = 100 * 365 * 24 * time.Hour
)

// phase says which action a Leader is waiting for.
type phase uint8

const (
	idle phase = iota
	opening
	probing
	holding
	uploading
	committing
	announcing
)

// Leader writes one archive for as long as its node leads the catalog. It has at most one action outstanding, and each
// of its methods returns the next action or nil. It is not safe for concurrent use.
type Leader struct {
	url   string
	phase phase
	due   time.Duration // when the next round starts
	// hurried is set if a node has asked for a round since the last one began.
	hurried bool
	// demands holds the IDs of the requests for a restore point that no manifest has followed yet, oldest first. served
	// holds those that the last round has satisfied. See Hurry.
	demands, served []uint64
	interval        time.Duration // the View.Interval of the last Tick

	archiveID uint64
	stale     bool              // The archive must be opened before the next round.
	last      *archive.Manifest // the newest manifest, or nil
	lastSeen  time.Duration     // when last was created or first read
	checkedAt time.Duration     // when the archive was last opened, or a manifest was created
	// pointAt is when last.LastPoint was taken, by View.Elapsed. A point's age must rise even if an earlier leader's
	// clock has put the times of the manifests in the future.
	pointAt time.Duration
	events  []archive.Event // from nodes without shards, for the next manifest; at most MaxEvents

	round         round
	holdLimit     time.Duration
	uploadTimeout time.Duration
	failure       failure
	failedRounds  int
	expiry        expiry
	upkeep        upkeep
}

// round is the state of the round in progress.
type round struct {
	id        uint64
	demands   int  // the number of Leader.demands that preceded the round
	checkOnly bool // The round is not due, and ends once the archive has been opened.
	began     time.Duration
	topology  *topology.Topology
	nodes     []Call // the probes of the nodes that have shards
	state     *archive.State
	loading   bool      // View.Loading was set just before or after the hold
	time      time.Time // when all nodes were holding
}

// failure describes the consecutive rounds that have failed. It is zero after a success.
type failure struct {
	err        error
	since      time.Duration
	retryDelay time.Duration
}

// NewLeader returns a Leader for the archive at url.
func NewLeader(url string) *Leader {
	return &Leader{url: url, stale: true, holdLimit: changelog.MinHold, uploadTimeout: minUploadTimeout}
}

// Hurry makes the next Tick start a round, unless rounds are failing. A nonzero id also requests a restore point: the
// next round creates a manifest even if nothing has changed, and if that is a point, its announcement lists id. The
// requester must repeat its request until then.
func (l *Leader) Hurry(id uint64) {
	if id == 0 {
		l.hurried = true
	} else if len(l.demands) < maxDemands && !slices.Contains(l.demands, id) {
		l.hurried, l.demands = true, append(l.demands, id)
	}
}

// Demanded reports whether a request for a restore point is pending.
func (l *Leader) Demanded() bool { return len(l.demands) > 0 }

// Tick starts a round if one is due.
func (l *Leader) Tick(v View) Action {
	// The round that is due was scheduled with the previous interval.
	l.hurried, l.interval = l.hurried || v.Interval < l.interval, v.Interval
	// A fenced cluster that asks for a point may have just taken the archive over.
	due := v.Elapsed >= l.due || l.hurried && l.failure.err == nil && (!l.fenced(v) || l.Demanded())
	checkDue := l.failure.err == nil && v.Elapsed-l.checkedAt >= ownerCheckInterval
	if l.phase != idle || !due && !checkDue {
		return nil
	}
	l.round = round{id: v.Random | 1, demands: len(l.demands), checkOnly: !due, began: v.Elapsed}
	l.hurried, l.served = false, nil
	if l.stale || checkDue || l.fenced(v) {
		l.phase = opening
		return Open{}
	}
	return l.probe(v)
}

// Opened delivers the result of Open. latest is nil if the archive has no manifest.
func (l *Leader) Opened(v View, archiveID uint64, latest *archive.Manifest, err error) Action {
	if err != nil {
		return l.fail(v, err)
	}
	if latest != nil && (l.last == nil || latest.Number != l.last.Number || archiveID != l.archiveID) {
		l.lastSeen = v.Elapsed
		if l.last == nil || latest.LastPoint.Number != l.last.LastPoint.Number {
			l.pointAt = v.Elapsed - min(max(v.Now.Sub(latest.LastPoint.Time), 0), maxPointAge)
		}
	}
	if archiveID != l.archiveID {
		l.upkeep = upkeep{}
	}
	l.archiveID, l.last, l.stale, l.checkedAt = archiveID, latest, false, v.Elapsed
	switch {
	case l.fenced(v):
		l.failure, l.demands = failure{}, l.demands[l.round.demands:]
		return l.announce(v, v.Elapsed+fencedInterval)
	case l.round.checkOnly:
		return l.announce(v, l.due)
	}
	return l.probe(v)
}

func (l *Leader) probe(v View) Action {
	l.phase, l.round.topology = probing, v.Topology
	for shard := range v.Topology.Assignments {
		if m := v.Topology.Member(v.Topology.Assignments[shard].Primary); m == nil || m.State == topology.Down {
			return l.fail(v, fmt.Errorf("shard %d is unavailable", shard))
		}
	}
	l.round.nodes = slices.DeleteFunc(l.probes(v, l.round.id), func(c Call) bool { return len(c.Shards) == 0 })
	return Broadcast{l.round.nodes, probeTimeout}
}

// probes returns a probe for every node that is not down.
func (l *Leader) probes(v View, round uint64) (calls []Call) {
	topo, announcement := v.Topology, l.Announcement(v)
	plans := map[topology.MemberNumber][]Plan{}
	for shard := range topo.Assignments {
		primary := topo.Assignments[shard].Primary
		plans[primary] = append(plans[primary], l.plan(v, shard))
	}
	for i := range topo.Members {
		if m := &topo.Members[i]; m.State != topology.Down {
			calls = append(calls, Call{m, Request{
				Step: Probe, Round: round, URL: l.url, ArchiveID: l.archiveID, Announcement: announcement,
				Shards: plans[m.Number],
			}})
		}
	}
	return calls
}

// broadcast returns the given request for every node of the round.
func (l *Leader) broadcast(next phase, r Request, timeout time.Duration) Action {
	l.phase, r.Round = next, l.round.id
	calls := make([]Call, len(l.round.nodes))
	for i := range calls {
		calls[i] = Call{l.round.nodes[i].To, r}
	}
	return Broadcast{calls, timeout}
}

var errHoldExpired = errors.New("the nodes did not all respond within the time for which replies may be held back")

// Responded delivers the results of a Broadcast, in the order of its calls.
func (l *Leader) Responded(v View, results []Result) Action {
	if l.phase == announcing {
		for _, r := range results {
			l.events = append(l.events, r.Events[:min(len(r.Events), MaxEvents-len(l.events))]...)
			l.hurried = l.hurried || len(r.Events) > 0
		}
		l.phase = idle
		return nil
	}
	err := l.firstError(results)
	switch {
	case l.phase == holding && err != nil, errors.Is(err, errHoldExpired):
		l.holdLimit = min(2*l.holdLimit, changelog.MaxHold)
	case l.phase == uploading && err != nil:
		l.uploadTimeout = min(2*l.uploadTimeout, maxUploadTimeout)
	}
	switch {
	case err != nil:
		return l.fail(v, err)
	case l.phase == probing:
		return l.probed(v, results)
	case l.phase == holding:
		l.round.time, l.round.loading = v.Now, l.round.loading || v.Loading
		inlineLimit := min(maxInlineBytes, archive.MaxInlineBytes/len(results))
		return l.broadcast(uploading, Request{Step: Upload, InlineLimit: inlineLimit}, l.uploadTimeout)
	}
	l.phase, l.holdLimit, l.uploadTimeout = committing, max(l.holdLimit/2, changelog.MinHold), minUploadTimeout
	commit := Commit{Manifest: l.nextManifest(v, results)}
	if commit.Manifest.State.Digest != l.round.state.Digest() {
		commit.State = l.round.state
	}
	return commit
}

// firstError returns the first reason for which the results of a step end the round, or nil.
func (l *Leader) firstError(results []Result) error {
	for i, r := range results {
		node, err := &l.round.nodes[i], r.Err
		switch {
		case err != nil:
		case r.HoldExpired:
			return errHoldExpired
		case l.phase == uploading && len(r.Shards) != len(node.Shards):
			err = errors.New("malformed response")
		}
		if err != nil && node.To.Name != "" {
			return fmt.Errorf("%s: %w", node.To.Name, err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// probed continues a round, unless it would add nothing to the archive.
func (l *Leader) probed(v View, results []Result) Action {
	changed := len(l.events) > 0 || len(l.upkeep.defects) > 0 ||
		slices.ContainsFunc(results, func(r Result) bool { return r.Changed })
	upToDate := l.last != nil && l.last.Owner == v.Owner && l.last.Loading == v.Loading &&
		l.round.began-l.lastSeen < idleInterval
	if !changed && l.round.demands == 0 && upToDate && l.failure.err == nil {
		l.phase, l.due = idle, l.nextRound(v)
		return nil
	}
	l.round.state, l.round.loading = v.State(), v.Loading
	return l.broadcast(holding, Request{Step: Hold, HoldLimit: l.holdLimit}, l.holdLimit)
}

// Committed delivers the result of Commit.
func (l *Leader) Committed(v View, m *archive.Manifest, err error) Action {
	if err != nil {
		// Another leader or cluster has created the manifest, or the request may have succeeded after all. Either way,
		// the next hold must begin after the newest manifest is known (invariant 6).
		l.stale = true
		if errors.Is(err, fs.ErrExist) {
			err = fmt.Errorf("another writer has created manifest %d", m.Number)
		}
		return l.fail(v, err)
	}
	l.last, l.lastSeen, l.checkedAt, l.failure, l.events = m, l.round.began, v.Elapsed, failure{}, nil
	l.dropRepairedDefects(m)
	if m.IsPoint() {
		l.pointAt, l.served = l.round.began, l.demands[:l.round.demands]
	}
	l.demands = l.demands[l.round.demands:]
	return l.announce(v, l.nextRound(v))
}

// fail ends a round that has created no manifest. The announcement also ends the holds that the round has left.
func (l *Leader) fail(v View, err error) Action {
	l.failedRounds++
	if l.failure.err == nil {
		l.failure.since = l.round.began
	}
	if l.Demanded() && v.Elapsed-l.failure.since < urgentPeriod {
		l.failure.err = err
		return l.announce(v, v.Elapsed+urgentRetryDelay)
	}
	l.failure.err, l.failure.retryDelay = err, min(max(2*l.failure.retryDelay, minRetryDelay), maxRetryDelay)
	// The cause may be that the archive has been replaced, which only opening it again can cure.
	l.stale = l.stale || l.failure.retryDelay == maxRetryDelay
	return l.announce(v, v.Elapsed+l.failure.retryDelay)
}

// announce ends a round, and schedules the next for the given time.
func (l *Leader) announce(v View, due time.Duration) Action {
	l.phase, l.due = announcing, due
	return Broadcast{l.probes(v, 0), probeTimeout}
}

// Failures returns the number of rounds that have failed, and the error of the last round if it is one of them.
func (l *Leader) Failures() (rounds int, last error) { return l.failedRounds, l.failure.err }

// Announcement returns the state of the cluster's backups.
func (l *Leader) Announcement(v View) (a Announcement) {
	a.Owner = l.ownership(v)
	if m := l.own(v); m != nil {
		a.Manifest, a.Round, a.Demands, a.Repair, a.Usage = m.Number, m.Round, l.served, m.Repair, l.upkeep.usage
		if m.LastPoint.Number >= m.OwnedSince {
			a.Point, a.PointAge = m.LastPoint.Time, v.Elapsed-l.pointAt
		}
		if m.Loading {
			a.Reason = "an import or a restore is loading its keys"
		} else if m.IsTakeover() {
			a.Reason = "all shards are waiting for a base backup"
		} else if !m.IsPoint() {
			a.Reason = fmt.Sprintf("%d of %d shards are waiting for a base backup", withoutBase(m), len(m.Ranges))
		}
	}
	if l.fenced(v) {
		a.Condition, a.Reason = Fenced, "the archive belongs to another cluster"
	} else if l.failure.err != nil && v.Elapsed-l.failure.since >= failingAfter {
		a.Condition, a.Reason = Failing, l.failure.err.Error()
	}
	return a
}

func withoutBase(m *archive.Manifest) (ranges int) {
	for i := range m.Ranges {
		if !m.Ranges[i].HasBase() {
			ranges++
		}
	}
	return ranges
}
