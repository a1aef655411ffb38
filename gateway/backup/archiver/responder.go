package archiver

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/pace"
	"github.com/troupedb/troupe/gateway/backup/archiver/rounds"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/backlog"
	"github.com/troupedb/troupe/shard/storage/archive"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// responder is a node's side of the rounds. It is safe for concurrent use.
type responder struct {
	svc    *Service
	hold   changelog.RoundHold
	bases  baseWriter
	events eventQueue
	// visiting has a value while a goroutine visits the shards outside a round, so that a stalled shard blocks only
	// one. It also guards logEnabled.
	visiting   chan struct{}
	logEnabled bool

	mu           sync.Mutex
	target       *target // nil until the leader has opened the archive
	round        *round  // the round of the last probe, or nil
	announcement rounds.Announcement
	announcedAt  time.Duration // by Clock.Elapsed; or when backup-url changed, if there has been no announcement since
	enabledAt    time.Duration // when backup-url changed
	fencedAt     time.Duration // when the cluster was last known to be fenced

	demands demands
}

// target is the archive that a node writes to.
type target struct {
	*archive.Archive
	url        string
	id         uint64
	verifiedAt time.Duration // when the node last read the ID; 0 if never; guarded by responder.mu
}

// round is a node's state in one round. Its steps do not overlap, because the leader waits for each.
type round struct {
	id       uint64
	manifest uint64 // the number of the manifest that the round creates
	target   *target
	shards   []roundShard
	position uint64 // of the hold
	ctx      context.Context
	cancel   context.CancelFunc // called when the round is superseded
}

type roundShard struct {
	rounds.Plan
	handle  *shard.Handle
	backlog *backlog.Backlog
	end     backlog.Position // at the hold
}

func newResponder(svc *Service) *responder {
	return &responder{svc: svc, bases: baseWriter{svc: svc}, visiting: make(chan struct{}, 1)}
}

// reset forgets the archive.
func (r *responder) reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.setRound(nil)
	r.bases.update(nil, 0, nil)
	r.events.drain()
	now := r.svc.opts.Clock.Elapsed()
	r.target, r.announcement, r.announcedAt, r.enabledAt = nil, rounds.Announcement{}, now, now
}

// hasSeenArchive reports whether the node has used the archive since backup-url was set.
func (r *responder) hasSeenArchive() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.target != nil
}

// setRound ends the current round, including its hold and its upload. The caller must hold r.mu.
func (r *responder) setRound(next *round) {
	if r.round != nil {
		r.hold.End(r.round.id)
		r.round.cancel()
	}
	r.round = next
}

var (
	errOtherURL   = errors.New("its backup-url differs from that of the catalog's leader")
	errSuperseded = errors.New("another round has begun")
)

func (r *responder) handle(ctx context.Context, request *rounds.Request) (rounds.Response, error) {
	switch request.Step {
	case rounds.Probe:
		return r.probe(ctx, request)
	case rounds.Check:
		a, err := r.svc.open(request.URL)
		if err != nil {
			return rounds.Response{}, err
		}
		return rounds.Response{}, verify(ctx, a, request.ArchiveID)
	}
	r.mu.Lock()
	current := r.round
	r.mu.Unlock()
	switch {
	case current == nil || current.id != request.Round:
		return rounds.Response{}, errSuperseded
	case request.Step == rounds.Hold:
		r.beginHold(current, request.HoldLimit)
		return rounds.Response{}, nil
	case !r.hold.End(current.id):
		return rounds.Response{HoldExpired: true}, nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(current.ctx, cancel)()
	return r.upload(ctx, current, request.InlineLimit)
}

// probe acts on the leader's announcement, and prepares the round, if there is one.
func (r *responder) probe(ctx context.Context, request *rounds.Request) (response rounds.Response, _ error) {
	t, err := r.acceptAnnouncement(request)
	if t == nil {
		return response, err
	}
	if err := r.enableLog(ctx); err != nil {
		return response, err
	}
	if len(request.Shards) == 0 { // The node takes no part in rounds, but its clients can still flush the others.
		response.Events = r.events.drain()
	}
	next := &round{id: request.Round, manifest: request.Announcement.Manifest + 1, target: t}
	err = r.visit(ctx, func() (err error) {
		next.shards, err = r.prepareShards(request)
		return err
	})
	if err != nil || next.id == 0 {
		return response, err
	}
	response.Changed = r.bases.hasFinished() || r.events.pending() || slices.ContainsFunc(next.shards,
		func(s roundShard) bool { return s.Archived == nil || *s.Archived != s.end })
	next.ctx, next.cancel = context.WithCancel(r.svc.ctx)
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := context.Cause(ctx); err != nil { // The leader has given up, and a later round may have begun.
		next.cancel()
		return response, err
	}
	r.setRound(next)
	return response, nil
}

// acceptAnnouncement ends the previous round, and returns the archive, or nil if the node must not write to it now.
func (r *responder) acceptAnnouncement(request *rounds.Request) (*target, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if request.URL != r.svc.settings.Load().URL {
		return nil, errOtherURL
	}
	r.setRound(nil)
	a, now := request.Announcement, r.svc.opts.Clock.Elapsed()
	if request.ArchiveID == 0 { // A new leader cannot open the archive, so it does not know the newest point.
		a.Point, a.PointAge = r.announcement.Point, r.announcement.PointAge+now-r.announcedAt
	}
	if r.announcement.Condition == rounds.Fenced { // The first point cannot be overdue just after a takeover.
		r.fencedAt = now
	}
	r.announcement, r.announcedAt = a, now
	r.events.confirm(a.Round)
	r.demands.serve(&a)
	switch {
	case request.ArchiveID == 0:
		return nil, nil
	case a.Condition == rounds.Fenced: // After a takeover, every shard has a gap anyway.
		r.bases.update(nil, 0, nil)
		r.events.drain()
		r.stopBacklogs()
		return nil, nil
	case r.target == nil || r.target.id != request.ArchiveID:
		opened, err := r.svc.open(request.URL)
		if err != nil {
			return nil, err
		}
		r.target = &target{Archive: opened, url: request.URL, id: request.ArchiveID}
	}
	r.bases.update(r.target, a.Manifest, request.Shards)
	return r.target, nil
}

// visit calls f, which may wait for shards, once no other such call is running.
func (r *responder) visit(ctx context.Context, f func() error) error {
	select {
	case r.visiting <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	defer func() { <-r.visiting }()
	return f()
}

// enableLog enables the node's log, without which a shard can have no backlog.
func (r *responder) enableLog(ctx context.Context) error {
	return r.visit(ctx, func() (err error) {
		if !r.logEnabled {
			err = r.svc.opts.Shards.EnableLog(ctx)
			r.logEnabled = err == nil
		}
		return err
	})
}

// stopBacklogs stops the backlogs of the node's shards in the background, unless another goroutine is visiting them.
func (r *responder) stopBacklogs() {
	select {
	case r.visiting <- struct{}{}:
	default:
		return
	}
	r.svc.spawn(func() {
		defer func() { <-r.visiting }()
		for _, h := range r.svc.opts.Shards.Local() {
			h.StopBacklog()
		}
	})
}

// prepareShards trims the backlogs of the shards in a probe. If the probe begins a round, it also starts those that are
// stopped, and returns the shards with their current positions.
func (r *responder) prepareShards(request *rounds.Request) (shards []roundShard, _ error) {
	handles := r.svc.opts.Shards.All()
	for _, plan := range request.Shards {
		if plan.Shard >= len(handles) {
			return nil, errShardChanged(plan)
		}
		s := roundShard{Plan: plan, handle: handles[plan.Shard]}
		if plan.Archived != nil {
			s.handle.TrimBacklog(*plan.Archived)
		}
		if request.Round == 0 {
			continue
		}
		s.handle.StartBacklog(rand.Uint32())
		var err error
		s.backlog, err = s.confirm()
		if err != nil {
			return nil, err
		}
		s.end, _ = s.backlog.End() // This also leaves little for the hold to add to the checksum.
		shards = append(shards, s)
	}
	return shards, nil
}

func errShardChanged(plan rounds.Plan) error {
	return fmt.Errorf("shard %d is moving, splitting or changing its primary", plan.Shard)
}

// confirm returns the shard's backlog, provided that the node serves the shard in the planned epoch. A shard that is
// sealed may already have a successor, whose writes the round would miss.
func (s *roundShard) confirm() (*backlog.Backlog, error) {
	state := s.handle.State()
	if state.Closed || state.Sealing || state.Epoch != s.Epoch || !state.Backlog.On() {
		return nil, errShardChanged(s.Plan)
	}
	return state.Backlog, nil
}

// beginHold notes the positions of all shards at one point of the log, and holds back later output.
func (r *responder) beginHold(current *round, limit time.Duration) {
	r.hold.Begin(r.svc.opts.Log, current.id, limit, func(position uint64) {
		current.position = position
		for i := range current.shards {
			current.shards[i].end, _ = current.shards[i].backlog.End()
		}
	})
}

// uploadPauseFactor makes compression use at most half of a core while clients are being served.
const uploadPauseFactor = 1

// upload stores the changes of a round whose hold has just ended.
func (r *responder) upload(ctx context.Context, current *round, inlineLimit int) (response rounds.Response, _ error) {
	// The pieces are taken first, because the backlogs may discard them while the node waits.
	pieces := make([][][]byte, len(current.shards))
	response.Shards = make([]rounds.Report, len(current.shards))
	for i, s := range current.shards {
		report := &response.Shards[i]
		report.End = s.end
		if s.Archived != nil {
			pieces[i], report.Continues = s.backlog.Read(*s.Archived, s.end)
		}
	}
	if err := r.confirm(ctx, current); err != nil {
		return response, err
	}
	if err := r.verifyTarget(ctx, current.target); err != nil {
		return response, err
	}
	pacer, start := pace.Pacer{Factor: uploadPauseFactor}, time.Now()
	changes, err := current.target.WriteChanges(ctx, current.manifest, pieces, inlineLimit, func() {
		if !r.svc.opts.Shards.Memory.Backlogs.HalfFull() {
			pacer.Pause(start, r.svc.opts.CommandCount())
		}
		start = time.Now()
	})
	if err != nil {
		return response, err
	}
	for i, s := range current.shards {
		response.Shards[i].Section = changes.Sections[i]
		response.Shards[i].Base = r.bases.finishedBy(current.target, s.Plan, s.end)
	}
	response.Inline, response.Events = changes.Inline, r.events.take(current.id)
	return response, nil
}

// confirm returns nil once everything before the hold is committed, and the node was still the primary of its shards
// after the hold (backup.md, invariant 3).
func (r *responder) confirm(ctx context.Context, current *round) error {
	log := r.svc.opts.Log
	if err := log.AwaitCommit(ctx, current.position); err != nil {
		return err
	}
	if err := log.AwaitConfirmation(ctx); err != nil {
		return err
	}
	if r.svc.opts.Fenced() {
		return errors.New("the node has lost quorum")
	}
	for i := range current.shards {
		s := &current.shards[i]
		if b, err := s.confirm(); err != nil || b != s.backlog {
			return errShardChanged(s.Plan)
		}
	}
	return nil
}

// verifyInterval is how often a node checks that it sees an archive in a bucket, where each request has a price. It
// checks a directory in every round, because that can be unmounted at any time, and the node would then write to its
// own disk.
const verifyInterval = 10 * time.Second

func (r *responder) verifyTarget(ctx context.Context, t *target) error {
	now := r.svc.opts.Clock.Elapsed()
	r.mu.Lock()
	fresh := !filepath.IsAbs(t.url) && t.verifiedAt != 0 && now-t.verifiedAt < verifyInterval
	r.mu.Unlock()
	if fresh {
		return nil
	}
	if err := verify(ctx, t.Archive, t.id); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	t.verifiedAt = now
	return nil
}
