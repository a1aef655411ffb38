package archiver

import (
	"context"
	"errors"

	"github.com/troupedb/troupe/gateway/backup/archiver/rounds"
	"github.com/troupedb/troupe/shard/storage/archive"
)

// startExpiry starts giving up old restore points, if that is due.
func (d *driver) startExpiry(v rounds.View) {
	t := d.term
	action := t.leader.DueExpiry(v)
	if action == nil {
		return
	}
	d.start(func() func(rounds.View) rounds.Action {
		oldest, deleted, err := expire(t.ctx, t.archive, action)
		if err != nil && t.ctx.Err() == nil {
			d.opts.Logger.Warn("cannot delete old backups; retrying", "url", t.url, "error", err)
		} else if deleted > 0 {
			d.opts.Logger.Info("deleted old backups", "objects", deleted, "restorable_from", oldest.Time)
		}
		return func(v rounds.View) rounds.Action {
			t.leader.Expired(v, oldest, err)
			return nil
		}
	})
}

// expire carries out a rounds.Expire.
func expire(ctx context.Context, a *archive.Archive, e *rounds.Expire) (oldest archive.Stamp, deleted int, _ error) {
	previous, err := a.Manifest(ctx, e.Latest.Retention.Oldest.Number)
	if err == nil {
		deleted, err = a.Prune(ctx, previous)
	}
	if err != nil && !isDamage(err) {
		return oldest, deleted, err
	}
	next, err := a.PointAt(ctx, e.Latest, e.Horizon)
	switch {
	case isDamage(err): // The horizon still advances, so a damaged manifest cannot stop retention for long.
		return e.Latest.Retention.Oldest, deleted, nil
	case err != nil:
		return oldest, deleted, err
	}
	return next.Stamp, deleted, nil
}

func isDamage(err error) bool {
	_, damaged := errors.AsType[*archive.ObjectError](err)
	return damaged
}
