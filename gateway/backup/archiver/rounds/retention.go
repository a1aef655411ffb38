package rounds

import (
	"time"

	"github.com/troupedb/troupe/shard/storage/archive"
)

const (
	// expiryInterval is how often history is given up. A point's objects are deleted that much later, so a restore
	// that has just begun can finish.
	expiryInterval = time.Hour
	// maxHorizonAdvance limits the history that is given up each time, so that an operator can notice a wrong clock or
	// setting before it has erased everything.
	maxHorizonAdvance = 2 * time.Hour
	// expiryRetryDelay is the delay after an Expire has failed.
	expiryRetryDelay = 5 * time.Minute
)

// Expire deletes what the oldest point of Latest does not need, and then finds the newest point at or before Horizon;
// see Leader.Expired. Unlike the other actions, it runs while rounds continue.
type Expire struct {
	Latest  *archive.Manifest
	Horizon time.Time
}

// expiry is the state of a Leader's retention.
type expiry struct {
	running   *Expire
	notBefore time.Duration
	published time.Time // the Retention.Advanced that was seen last
	// next replaces from in the next manifest. It is zero if there is nothing to publish.
	from, next archive.Retention
}

// DueExpiry returns an Expire if one is due, and nil otherwise. Nothing expires while backups fail, the newest point is
// damaged or a data loss is unacknowledged, because the old points may then be the only good ones.
func (l *Leader) DueExpiry(v View) *Expire {
	m, e := l.own(v), &l.expiry
	if m == nil {
		return nil
	}
	// The leader measures the interval itself, because the times in a manifest may be wrong or forged.
	if !m.Retention.Advanced.Equal(e.published) {
		e.published, e.notBefore = m.Retention.Advanced, v.Elapsed+expiryInterval
	}
	period := retentionPeriod(m, v.Retention)
	if !m.IsPoint() || m.Round != l.round.id || len(v.Topology.Losses) > 0 || m.Repair.Pending() ||
		e.running != nil || e.next != (archive.Retention{}) || v.Elapsed < e.notBefore ||
		m.Time.Sub(m.Retention.Oldest.Time) < period {
		return nil
	}
	advance := min(max(m.Time.Add(-period).Sub(m.Retention.Horizon), 0), maxHorizonAdvance)
	e.running = &Expire{Latest: m, Horizon: m.Retention.Horizon.Add(advance)}
	return e.running
}

// retentionPeriod returns how long the oldest points are kept. A new owner with a lower backup-retention does not
// shorten that for the points of a former owner.
func retentionPeriod(m *archive.Manifest, setting time.Duration) time.Duration {
	for _, t := range m.Takeovers {
		if t.LastPoint.Number >= m.Retention.Oldest.Number {
			setting = max(setting, t.RetentionPeriod)
		}
	}
	return setting
}

// Expired delivers the result of an Expire.
func (l *Leader) Expired(v View, oldest archive.Stamp, err error) {
	e := &l.expiry
	if err == nil {
		e.from, e.next = e.running.Latest.Retention, archive.Retention{Oldest: oldest, Horizon: e.running.Horizon}
	} else {
		e.notBefore = v.Elapsed + expiryRetryDelay
	}
	e.running = nil
}

// publishRetention puts the result of the last Expire into a new manifest. The result is used only once, and only if no
// other leader has changed the retention since.
func (l *Leader) publishRetention(m *archive.Manifest) {
	e := &l.expiry
	if e.next != (archive.Retention{}) && e.from.Advanced.Equal(m.Retention.Advanced) {
		m.Retention = e.next
		m.Retention.Advanced = m.Time
	}
	e.next = archive.Retention{}
}
