package archiver

import (
	"context"
	"math/rand/v2"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/troupedb/troupe/gateway/backup/archiver/rounds"
	"github.com/troupedb/troupe/shard/storage/archive"
)

// The messages of a driver.
type (
	tick  struct{}
	hurry struct{ round uint64 } // see rounds.Leader.Hurry
	// completion reports that an action has ended. deliver passes its result to the leader.
	completion struct {
		term    *term
		deliver func(rounds.View) rounds.Action
	}
)

// driver is the actor that does a Service's periodic work, and runs a rounds.Leader while the node leads the catalog.
// It never blocks, because it carries out actions on other goroutines.
type driver struct {
	*Service
	cluster Cluster
	term    *term // nil unless the node leads the catalog and backups are on
}

// term is the time for which a node leads the catalog with one value of backup-url.
type term struct {
	leader      *rounds.Leader
	url         string
	archive     *archive.Archive
	initialized bool            // The archive is known to have existed.
	ctx         context.Context // cancelled when the term ends
	cancel      context.CancelFunc
	superseding task             // see notePromotion
	condition   rounds.Condition // the last that was logged
	upkeep
}

// Receive implements actor.Actor.
func (d *driver) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case tick:
		d.ticking.Store(false)
		d.hurryEvents(d.cluster)
		d.tick()
	case hurry:
		if d.term != nil {
			d.term.leader.Hurry(m.round)
			d.tick()
		}
	case completion:
		if m.term == d.term {
			d.step(m.deliver)
			if d.term.leader.Demanded() { // A client may be waiting, so the next round must not wait for a tick.
				d.step(d.term.leader.Tick)
			}
		}
	case *actor.Stopping, *actor.Restarting:
		d.endTerm()
	}
}

func (d *driver) tick() {
	url := d.settings.Load().URL
	leads := url != "" && d.cluster.Leads()
	if d.term != nil && (!leads || d.term.url != url) {
		d.endTerm()
	}
	if leads && d.term == nil {
		d.beginTerm(url)
	}
	switch {
	case url == "":
		d.responder.stopBacklogs()
	case !d.opts.Shards.Memory.Backlogs.HalfFull():
	case d.term != nil:
		d.term.leader.Hurry(0)
	default:
		d.spawn(func() { d.hurryLeader(d.ctx, d.cluster, 0) })
	}
	if d.term != nil {
		d.step(d.term.leader.Tick)
	}
}

func (d *driver) beginTerm(url string) {
	d.term = &term{leader: rounds.NewLeader(url), url: url, initialized: d.responder.hasSeenArchive()}
	d.term.ctx, d.term.cancel = context.WithCancel(d.ctx)
}

func (d *driver) endTerm() {
	if d.term != nil {
		d.term.cancel()
		d.term = nil
	}
}

func (d *driver) view() rounds.View {
	settings := d.settings.Load()
	return rounds.View{
		Now: d.now(), Elapsed: d.opts.Clock.Elapsed(), Random: rand.Uint64(), Topology: d.cluster.Topology(),
		Interval: settings.Interval, Retention: settings.Retention, State: d.opts.State,
		Owner: d.owner(), Loading: d.opts.Loading(),
	}
}

// step passes an event to the leader, and starts the action that results.
func (d *driver) step(event func(rounds.View) rounds.Action) {
	t, v := d.term, d.view()
	before, _ := t.leader.Failures()
	action := event(v)
	if after, err := t.leader.Failures(); after > before {
		d.counters.failedRounds.Add(1)
		d.opts.Logger.Debug("backup round failed", "error", err)
	}
	d.startExpiry(v)
	d.startUpkeep(v)
	d.notePromotion(v)
	if action == nil {
		return
	}
	d.logCondition(t.leader.Announcement(v))
	d.start(func() func(rounds.View) rounds.Action { return d.perform(t, action) })
}

// start runs work on another goroutine, and delivers its result to the current term.
func (d *driver) start(work func() func(rounds.View) rounds.Action) {
	t := d.term
	d.spawn(func() {
		deliver := work()
		d.opts.System.Root.Send(d.started.Load().driver, completion{t, deliver})
	})
}

// perform carries out an action. It does not run on the actor, so it must use the leader only in its result.
func (d *driver) perform(t *term, action rounds.Action) func(rounds.View) rounds.Action {
	switch action := action.(type) {
	case rounds.Broadcast:
		results := d.broadcast(t.ctx, d.cluster, action)
		return func(v rounds.View) rounds.Action { return t.leader.Responded(v, results) }
	case rounds.Commit:
		err := d.commit(t, action)
		return func(v rounds.View) rounds.Action { return t.leader.Committed(v, action.Manifest, err) }
	}
	id, latest, err := d.openArchive(t)
	return func(v rounds.View) rounds.Action { return t.leader.Opened(v, id, latest, err) }
}

func (d *driver) openArchive(t *term) (id uint64, latest *archive.Manifest, err error) {
	if t.archive == nil {
		d.readClocks(t.ctx, d.cluster)
		t.archive, err = d.open(t.url)
		if err != nil {
			return 0, nil, err
		}
	}
	// An archive that has disappeared is not created again, because its file system may only be unmounted.
	id, latest, err = d.inspect(t.ctx, t.archive, !t.initialized)
	t.initialized = t.initialized || id != 0
	return id, latest, err
}

func (d *driver) commit(t *term, c rounds.Commit) (err error) {
	if c.State != nil {
		c.Manifest.State, err = t.archive.WriteState(t.ctx, c.Manifest.Number, c.State)
		if err != nil {
			return err
		}
	}
	if err := t.archive.CreateManifest(t.ctx, c.Manifest); err != nil {
		return err
	}
	for _, event := range c.Manifest.Events {
		switch event.Kind {
		case archive.GapEvent:
			d.counters.gaps.Add(1)
			d.opts.Logger.Warn("backup history has a gap; there is no new restore point until base backups are written",
				"detail", event.Text)
		case archive.DamageEvent:
			d.opts.Logger.Warn("backup archive has damaged objects", "url", t.url, "detail", event.Text)
		case archive.OwnerEvent:
			d.opts.Logger.Info("backup archive has a new owner", "url", t.url, "detail", event.Text)
		}
	}
	return nil
}

func (d *driver) logCondition(a rounds.Announcement) {
	t := d.term
	switch a.Condition {
	case t.condition:
	case rounds.Running:
		d.opts.Logger.Info("backups have resumed", "url", t.url)
	case rounds.Failing:
		d.opts.Logger.Warn("backups are failing", "url", t.url, "error", a.Reason)
	case rounds.Fenced:
		d.opts.Logger.Warn("backups are fenced, because the archive belongs to another cluster", "url", t.url,
			"owner_id", a.Owner.ID)
	}
	t.condition = a.Condition
}
