package archiver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"time"

	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/shard/storage/archive"
)

const (
	pruneTimeout = time.Hour
	// prunePollInterval is how often a pruner looks for new base backups, and how long it lets a standby catch up.
	prunePollInterval = time.Second
	// prunePatience is how long a pruner waits for backups that are failing. It exceeds the delay between their
	// attempts.
	prunePatience = 15 * time.Second
)

// Pruned is the result of Service.Prune. Its JSON field names are a stable interface.
type Pruned struct {
	Oldest  time.Time `json:"oldest"`  // the oldest point that is left
	Objects int       `json:"objects"` // the number that were deleted
	Bytes   int64     `json:"bytes"`   // the archive's size afterwards
}

// Prune deletes the restore points that are not needed to restore the given time or a later one. If the time is zero,
// it deletes all history, for which it waits for new base backups. It frees space even if the store is too full for a
// manifest, and must be repeated after an error.
func (s *Service) Prune(ctx context.Context, before time.Time) (Pruned, error) {
	st, url := s.started.Load(), s.settings.Load().URL
	switch {
	case st == nil:
		return Pruned{}, errNotRunning
	case url == "":
		return Pruned{}, errBackupsOff
	case len(st.cluster.Topology().Losses) > 0:
		return Pruned{}, errors.New("nothing was pruned, because old points may have the data of a loss that has not " +
			"been acknowledged; see `troupe cluster status`")
	}
	a, err := s.open(url)
	if err != nil {
		return Pruned{}, err
	}
	ctx, stop := context.WithTimeoutCause(ctx, pruneTimeout, fmt.Errorf("it has not finished within %v", pruneTimeout))
	defer stop()
	defer context.AfterFunc(s.ctx, stop)()
	p := &pruner{Service: s, cluster: st.cluster, url: url, archive: a.WithRetries()}
	if err := p.run(ctx, before); err != nil {
		return Pruned{}, fmt.Errorf("pruning has stopped after deleting %d objects: %s", p.result.Objects,
			stats.Printable(err.Error()))
	}
	return p.result, nil
}

// pruner carries out one call of Service.Prune.
type pruner struct {
	*Service
	cluster Cluster
	url     string
	archive *archive.Archive
	latest  *archive.Manifest
	result  Pruned
}

func (p *pruner) run(ctx context.Context, before time.Time) (err error) {
	if err := p.readLatest(ctx); err != nil {
		return err
	}
	if err := p.keepFrom(ctx, cmp.Or(before, p.latest.Time)); err != nil {
		return err
	}
	if before.IsZero() {
		if err := p.renewBases(ctx); err != nil {
			return err
		}
		if err := p.keepFrom(ctx, p.latest.Time); err != nil {
			return err
		}
	}
	p.result.Oldest = p.latest.Retention.Oldest.Time
	p.result.Bytes, err = p.archive.NewMeter().Size(ctx)
	return err
}

func (p *pruner) readLatest(ctx context.Context) (err error) {
	p.latest, err = p.archive.Head(ctx)
	if err == nil && (p.latest == nil || !p.Owns(p.latest)) {
		return errors.New("the archive does not belong to this cluster")
	}
	return err
}

// pointToKeep returns the newest retained point at or before a time, or else the oldest. If publish has repeated that
// point, it returns the original, whose time the undo of a flush may name.
func (p *pruner) pointToKeep(ctx context.Context, at time.Time) (*archive.Manifest, error) {
	retained := p.latest.Retention.Oldest
	if at.Before(retained.Time) {
		at = retained.Time
	}
	m, err := p.archive.PointAt(ctx, p.latest, at)
	for err == nil && m.Number > retained.Number {
		previous, _ := p.archive.Manifest(ctx, m.Number-1) // If it cannot be read, m serves as well.
		if previous == nil || previous.Round != m.Round {
			break
		}
		m = previous
	}
	return m, err
}

// keepFrom makes the newest point at or before a time the oldest, provided that it is complete.
func (p *pruner) keepFrom(ctx context.Context, at time.Time) error {
	oldest, err := p.pointToKeep(ctx, at)
	if err != nil {
		return err
	}
	err = p.archive.CheckPresence(ctx, oldest, func(_, _ int64) {})
	switch {
	case isDamage(err):
		return fmt.Errorf("the point to keep is damaged, because %w", err)
	case err != nil:
		return err
	case oldest.Repair.Pending():
		return fmt.Errorf("the point to keep is damaged, because %s", oldest.Repair.Cause)
	}
	giveUpHistory := func(m *archive.Manifest) {
		if oldest.Number > m.Retention.Oldest.Number {
			m.Retention = archive.Retention{Oldest: oldest.Stamp, Horizon: oldest.Time, Advanced: m.Time}
		}
		if !m.Repair.Pending() && !m.Repair.Finished.After(oldest.Time) {
			m.Repair = archive.Repair{}
		}
	}
	publishErr := p.publish(ctx, giveUpHistory) // A full store has room for this only after the deletion.
	if err := p.pause(ctx); err != nil {
		return err
	}
	deleted, err := p.archive.Prune(ctx, oldest)
	p.result.Objects += deleted
	if publishErr != nil {
		publishErr = p.publish(ctx, giveUpHistory)
	}
	return cmp.Or(err, publishErr)
}

// publish creates a manifest that differs from the newest one only by edit. It does not go through the leader, whose
// rounds may need far more space.
func (p *pruner) publish(ctx context.Context, edit func(*archive.Manifest)) error {
	for {
		if err := p.readLatest(ctx); err != nil {
			return err
		}
		m := p.latest.Repeated()
		edit(m)
		err := p.archive.CreateManifest(ctx, m)
		if err == nil {
			p.latest = m
			p.hurryLeader(ctx, p.cluster, rand.Uint64()|1)
		}
		if !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
}

// pause reads the archive again after prunePollInterval.
func (p *pruner) pause(ctx context.Context) error {
	select {
	case <-time.After(prunePollInterval):
		return p.readLatest(ctx)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// renewBases asks for new base backups of all ranges with changes, and waits for them until backups have failed for
// prunePatience.
func (p *pruner) renewBases(ctx context.Context) error {
	if err := p.publish(ctx, func(m *archive.Manifest) {
		for i := range m.Ranges {
			if r := &m.Ranges[i]; r.FirstChanges.Number != 0 {
				r.RenewFrom = m.Number
			}
		}
	}); err != nil {
		return err
	}
	for requested, healthyAt := p.latest.Number, p.opts.Clock.Elapsed(); p.latest.FirstNeeded() < requested; {
		switch st, now := p.Status(), p.opts.Clock.Elapsed(); {
		case st.URL != p.url:
			return errors.New("backup-url has changed")
		case st.Reason == "":
			healthyAt = now
		case now-healthyAt >= prunePatience:
			return fmt.Errorf("new base backups cannot be written (%s); if the store is full, enlarge it, and then "+
				"repeat the command", st.Reason)
		}
		if err := p.pause(ctx); err != nil {
			return err
		}
	}
	return nil
}
