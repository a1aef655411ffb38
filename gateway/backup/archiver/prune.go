package archiver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/troupedb/troupe/gateway/backup/archiver/rounds"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/shard/storage/archive"
)

const (
	pruneTimeout = time.Hour
	// prunePollInterval is how often a pruner repeats its request and looks for the result in the archive.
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
		if err := p.await(ctx, rounds.Pruning{RenewThrough: p.latest.Number}); err != nil {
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

// keepFrom makes the newest point at or before a time the oldest, provided that it is complete.
func (p *pruner) keepFrom(ctx context.Context, at time.Time) error {
	if at.Before(p.latest.Retention.Oldest.Time) {
		at = p.latest.Retention.Oldest.Time
	}
	oldest, err := p.archive.PointAt(ctx, p.latest, at)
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
	request := rounds.Pruning{Oldest: oldest.Stamp}
	if err := p.send(ctx, request); err != nil { // The pause also lets a standby reach the point.
		return err
	}
	deleted, err := p.archive.Prune(ctx, oldest)
	p.result.Objects += deleted
	if err != nil {
		return err
	}
	return p.await(ctx, request)
}

// send passes a request to the leader, which may miss it, and reads the archive again after prunePollInterval.
func (p *pruner) send(ctx context.Context, request rounds.Pruning) error {
	p.tellLeader(ctx, p.cluster, rounds.Request{Step: rounds.Prune, URL: p.url, Pruning: request})
	select {
	case <-time.After(prunePollInterval):
		return p.readLatest(ctx)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// await repeats a request until the newest manifest fulfills it, or backups have failed for prunePatience.
func (p *pruner) await(ctx context.Context, request rounds.Pruning) error {
	healthyAt := p.opts.Clock.Elapsed()
	for {
		if err := p.send(ctx, request); err != nil {
			return err
		}
		m, st, now := p.latest, p.Status(), p.opts.Clock.Elapsed()
		switch {
		case m.Retention.Oldest.Number >= request.Oldest.Number && m.FirstNeeded() > request.RenewThrough:
			return nil
		case st.URL != p.url:
			return errors.New("backup-url has changed")
		case st.Reason == "":
			healthyAt = now
		case now-healthyAt >= prunePatience:
			return fmt.Errorf("backups cannot continue (%s); if the store is full, enlarge it, and then repeat the "+
				"command", st.Reason)
		}
	}
}
