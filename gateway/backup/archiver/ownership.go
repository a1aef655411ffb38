package archiver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"time"

	"github.com/troupedb/troupe/gateway/backup/archiver/rounds"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/node/upstreamstate"
	"github.com/troupedb/troupe/shard/storage/archive"
)

var (
	errBackupsOff  = errors.New("backups are off, because backup-url is not set")
	errDisappeared = errors.New("the archive has disappeared; bring it back, or run CONFIG SET backup-url to start " +
		"a new one")
	errStoreTimeout = errors.New("the store did not respond in time")
)

// owner returns the identity of this cluster. The service must have started.
func (s *Service) owner() archive.Owner {
	cluster, owner := s.started.Load().cluster, archive.Owner{Name: s.opts.ClusterName}
	owner.Origin, owner.Recoveries = cluster.Origin()
	owner.ID = cmp.Or(cluster.Topology().ClusterID, owner.Origin)
	return owner
}

// Owns reports whether this cluster owns an archive whose newest manifest is m.
func (s *Service) Owns(m *archive.Manifest) bool {
	return s.started.Load() != nil && m.OwnedBy(s.owner())
}

// inspect returns an archive's ID, and its newest manifest or nil. If initialize is set, it also calls Archive.Init,
// unless the archive belongs to another cluster, for which this cluster may only have read access.
func (s *Service) inspect(ctx context.Context, a *archive.Archive, initialize bool) (uint64, *archive.Manifest, error) {
	latest, err := a.Head(ctx)
	if err != nil {
		return 0, nil, err
	}
	foreign := latest != nil && !s.Owns(latest)
	if initialize && !foreign {
		id, err := a.Init(ctx)
		return id, latest, err
	}
	id, err := a.ID(ctx)
	if errors.Is(err, fs.ErrNotExist) && foreign { // The archive gets a new ID after a takeover.
		return 0, latest, nil
	} else if errors.Is(err, fs.ErrNotExist) {
		err = errDisappeared
	}
	return id, latest, err
}

// TakeOver makes this cluster the owner of the archive at backup-url, provided that the archive has the given owner ID.
// A cluster that its standby has superseded also accepts writes again. TakeOver can be repeated after an error.
func (s *Service) TakeOver(ctx context.Context, ownerID string) error {
	url := s.settings.Load().URL
	switch {
	case url == "":
		return errBackupsOff
	case s.opts.Upstream.Load().Upstream.IsStandby():
		return errors.New("the cluster is a standby, which takes the archive over with `troupe standby promote`")
	}
	m, err := s.claim(ctx, url, archive.Claim{Replaces: ownerID})
	if other, ok := errors.AsType[*archive.OwnerError](err); ok {
		return fmt.Errorf("nothing was changed, because %s; see `troupe cluster status`",
			stats.Printable(other.Error()))
	}
	if err != nil {
		return fmt.Errorf("the takeover may not have been recorded, so repeat it: %s", stats.Printable(err.Error()))
	}
	return s.opts.Upstream.Update(ctx, func(r upstreamstate.Record) (upstreamstate.Record, error) {
		if t := m.TakeoverFrom(s.owner()); t.Promotion { // The leader may be about to record it.
			r.SupersededAt = t.Time.UnixMilli()
		}
		r.Superseded = false
		return r, nil
	})
}

// RecordPromotion takes over the archive that this cluster has followed as a standby, which fences its source. Its
// errors are those of archive.Archive.TakeOver.
func (s *Service) RecordPromotion(ctx context.Context, p upstreamstate.Promotion) (archive.Takeover, error) {
	m, err := s.claim(ctx, p.URL, archive.Claim{Replaces: p.Replaces, Promotion: true})
	if err != nil {
		return archive.Takeover{}, err
	}
	return m.LastTakeover(), nil
}

func (s *Service) claim(ctx context.Context, url string, c archive.Claim) (*archive.Manifest, error) {
	st := s.started.Load()
	if st == nil {
		return nil, errNotRunning
	}
	a, err := s.open(url)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, checkTimeout, errStoreTimeout)
	defer cancel()
	c.Owner = s.owner()
	s.readClocks(ctx, st.cluster)
	m, err := a.TakeOver(ctx, c, s.now())
	if err == nil {
		s.opts.Logger.Info("this cluster now owns the backup archive", "url", url, "owner_id", m.OwnerID())
		s.hurryLeader(ctx, st.cluster, rand.Uint64()|1)
	}
	return m, err
}

// AllowWrites makes a cluster that its standby has superseded accept writes again. It does not use the store.
func (s *Service) AllowWrites(ctx context.Context) error {
	return s.opts.Upstream.Update(ctx, func(r upstreamstate.Record) (upstreamstate.Record, error) {
		r.Superseded = false
		return r, nil
	})
}

// supersedeRetryDelay is the time between attempts to record a promotion in the catalog.
const supersedeRetryDelay = 200 * time.Millisecond

// notePromotion makes the cluster refuse writes if the leader has found a promotion that the catalog does not know.
func (d *driver) notePromotion(v rounds.View) {
	t, at, r := d.term, d.term.leader.PromotedAt(v), d.opts.Upstream.Load()
	if at.IsZero() || r.SupersededAt == at.UnixMilli() {
		return
	}
	// An operator who has made this cluster a standby has already decided what becomes of it.
	r.SupersededAt, r.Superseded = at.UnixMilli(), !r.Upstream.IsStandby() && r.Promotion == upstreamstate.Promotion{}
	d.repeat(v, &t.superseding, supersedeRetryDelay, func() func() {
		if _, err := d.opts.Upstream.Swap(t.ctx, r); err == nil && r.Superseded {
			d.opts.Logger.Error("a standby of this cluster has been promoted; client writes are refused", "url", t.url,
				"promoted_at", at)
		}
		return func() {}
	})
}
