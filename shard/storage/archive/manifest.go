package archive

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/clusterversion"
	"github.com/troupedb/troupe/shard/backlog"
	"github.com/troupedb/troupe/shard/slot"
)

// Manifest describes the cluster at one instant. Manifests are numbered from 1, and their times increase by at least a
// millisecond. The object's payload is the length of the compressed JSON encoding in four little-endian bytes, that
// encoding, and Inline.
type Manifest struct {
	Stamp
	// Round is random. It tells the nodes whether the manifest is the result of the round in which they took part.
	// It is 0 if the manifest only records a takeover.
	Round uint64 `json:"round"`
	// Interval is the longest time that the owner means to let pass before the next manifest, in nanoseconds.
	Interval time.Duration `json:"interval"`
	// RetentionPeriod is the owner's backup-retention, in nanoseconds.
	RetentionPeriod time.Duration `json:"retention_period,omitzero"`
	// ClusterVersion is the owner's cluster version. An earlier release refuses the manifest's data, but must be able
	// to read the manifest itself, in order to find the points from before the upgrade.
	ClusterVersion uint32 `json:"cluster_version"`

	Owner Owner `json:"owner"`
	// OwnedSince is the number of the manifest with which the owner began the archive or took it over.
	OwnedSince uint64 `json:"owned_since"`
	// Takeovers describes how the former owners lost the archive, oldest first.
	Takeovers []Takeover `json:"takeovers,omitempty"`

	// Loading means that an import was replacing the cluster's keys, so the ranges have only some of them.
	Loading bool `json:"loading,omitzero"`
	// LastPoint is the newest restore point up to this manifest. It is zero if there has been none.
	LastPoint Stamp     `json:"last_point,omitzero"`
	Retention Retention `json:"retention,omitzero"`
	// ReadBack is when the owner last read all objects of its newest point, or began to write the archive.
	ReadBack time.Time `json:"read_back,omitzero"`
	Repair   Repair    `json:"repair,omitzero"`

	State  StateRef `json:"state"`
	Ranges []Range  `json:"ranges"` // cover all slots, in order

	// Events holds what has happened since the previous manifest. PreviousEvents is the number of the last earlier
	// manifest that has any, or 0.
	Events         []Event `json:"events,omitempty"`
	PreviousEvents uint64  `json:"previous_events,omitzero"`
	// LastLoss is the ID of the owner's last topology.Loss for which there has been an event.
	LastLoss uint64 `json:"last_loss,omitzero"`

	// Inline holds the sections that are too small for a blob of their own.
	Inline []byte `json:"-"`
}

// Stamp identifies a manifest.
type Stamp struct {
	Number uint64    `json:"number"`
	Time   time.Time `json:"time"` // in whole milliseconds, by the clock of the node that wrote the manifest
}

// Retention says how far back an archive can be restored.
type Retention struct {
	// Oldest is the oldest restore point that is retained. Readers must not use an earlier one.
	Oldest Stamp `json:"oldest"`
	// Horizon is the time up to which history has been given up: Oldest is the newest point at or before it, if there
	// is any. Advanced is when it last changed.
	Horizon  time.Time `json:"horizon"`
	Advanced time.Time `json:"advanced"`
}

// Repair describes the last damage that the owner has found in its newest point.
type Repair struct {
	Cause string `json:"cause"` // the text of an ObjectError
	// Finished is the time of the first point that does not need the damaged objects, or zero if there is none yet.
	Finished time.Time `json:"finished,omitzero"`
}

// Pending reports whether the newest point is known to be damaged.
func (r Repair) Pending() bool { return r.Cause != "" && r.Finished.IsZero() }

// Range describes the slots of one shard.
type Range struct {
	First int `json:"first"`
	Slots int `json:"slots"`
	// End is the position of the shard's backlog at the manifest's time.
	End backlog.Position `json:"end"`
	// LostBefore is that of the shard; see topology.Assignment.
	LostBefore uint64 `json:"lost_before,omitzero"`
	// Since is the number of the last manifest in which the range had a gap. The sections of all later manifests form
	// an unbroken history, in which each continues the range that contains it in the previous manifest.
	Since uint64 `json:"since"`
	// Section holds the changes up to End. It is zero if there are none, or if the range has a gap.
	Section Section `json:"section,omitzero"`

	// Base is the newest base backup that began in the unbroken history, or zero if none has finished. It may cover
	// more slots than the range, if the shard has split since.
	Base Base `json:"base,omitzero"`
	// FirstChanges is a manifest that is no later than the first with changes after Base, or zero if there are none.
	FirstChanges Stamp `json:"first_changes,omitzero"`
	// RenewFrom, unless it is 0, asks for a base backup that begins after the manifest with that number, because
	// earlier objects are damaged or are going to be pruned.
	RenewFrom uint64 `json:"renew_from,omitzero"`
}

// Section locates the compressed changes of a range.
type Section struct {
	Blob   Blob   `json:"blob,omitzero"` // zero if the section is in Manifest.Inline
	Offset int64  `json:"offset"`
	Size   int64  `json:"size"`   // in bytes, compressed
	Length uint64 `json:"length"` // in bytes, uncompressed
}

// Base is a snapshot of a shard, with its transaction tables.
type Base struct {
	Blob     Blob             `json:"blob"`
	Length   uint64           `json:"length"`   // in bytes, uncompressed
	Position backlog.Position `json:"position"` // where the snapshot is consistent
}

// Event is something that an operator should know when choosing a restore point.
type Event struct {
	Time time.Time `json:"time"`
	Kind EventKind `json:"kind"`
	// Text describes the event in one sentence without a full stop, such as "FLUSHALL by alice".
	Text string `json:"text"`
	// RestoreTo, if not zero, is the time of a restore point that precedes the event.
	RestoreTo time.Time `json:"restore_to,omitzero"`
	// Undo is nil unless the event can be reversed by itself.
	Undo *Undo `json:"undo,omitempty"`
}

// EventKind is the kind of an Event. Readers must accept kinds that they do not know.
type EventKind string

// The kinds of Event.
const (
	GapEvent     EventKind = "gap"     // Some changes are not in the archive.
	LossEvent    EventKind = "loss"    // The cluster has lost data.
	OwnerEvent   EventKind = "owner"   // A cluster has begun writing to the archive.
	ImportEvent  EventKind = "import"  // See Manifest.Loading.
	DamageEvent  EventKind = "damage"  // See Repair.
	FlushEvent   EventKind = "flush"   // A client has flushed or swapped databases, or deleted libraries.
	UpgradeEvent EventKind = "upgrade" // Manifest.ClusterVersion has risen.
)

// HasBase reports whether the range has a base backup.
func (r *Range) HasBase() bool { return r.Base != Base{} }

// Successor returns the manifest that follows m, with the fields that describe the archive as a whole. It has no
// ranges yet. Its time is now, unless that is not later than the time of m. m may be nil.
func (m *Manifest) Successor(now time.Time) *Manifest {
	now = now.UTC().Truncate(time.Millisecond)
	if m == nil {
		return &Manifest{Stamp: Stamp{1, now}, OwnedSince: 1, ReadBack: now}
	}
	next := &Manifest{
		Stamp: Stamp{m.Number + 1, now}, Interval: m.Interval, Owner: m.Owner, OwnedSince: m.OwnedSince,
		Takeovers: m.Takeovers, LastPoint: m.LastPoint, Retention: m.Retention, State: m.State,
		PreviousEvents: m.PreviousEvents, ReadBack: m.ReadBack, Repair: m.Repair, RetentionPeriod: m.RetentionPeriod,
		ClusterVersion: m.ClusterVersion,
	}
	if !now.After(m.Time) {
		next.Time = m.Time.Add(time.Millisecond)
	}
	if len(m.Events) > 0 {
		next.PreviousEvents = m.Number
	}
	return next
}

// Repeated returns a manifest that follows m by a millisecond, and describes the same data.
func (m *Manifest) Repeated() *Manifest {
	next := m.Successor(m.Time)
	next.Round, next.Loading, next.LastLoss, next.Ranges = m.Round, m.Loading, m.LastLoss, slices.Clone(m.Ranges)
	for i := range next.Ranges {
		next.Ranges[i].Section = Section{}
	}
	if next.IsPoint() {
		next.LastPoint = next.Stamp
	}
	return next
}

// IsPoint reports whether the manifest is a restore point.
func (m *Manifest) IsPoint() bool {
	return !m.Loading && !slices.ContainsFunc(m.Ranges, func(r Range) bool { return !r.HasBase() })
}

// checkVersion returns an error if the manifest's data may have the formats of a later release. That is not damage.
func (m *Manifest) checkVersion() error {
	if err := clusterversion.CheckReadable(m.ClusterVersion); err != nil {
		return fmt.Errorf("cannot read the restore point: %w. Use the later release, or a point from before the "+
			"upgrade", err)
	}
	return nil
}

// Covering returns the range that contains all slots in [first, first+slots), or nil if there is none. m may be nil.
func (m *Manifest) Covering(first, slots int) *Range {
	if m == nil {
		return nil
	}
	i, _ := slices.BinarySearchFunc(m.Ranges, first+slots, func(r Range, end int) int {
		return r.First + r.Slots - end
	})
	if i == len(m.Ranges) || m.Ranges[i].First > first {
		return nil
	}
	return &m.Ranges[i]
}

const (
	// maxManifestBytes limits the JSON text of a manifest, and MaxInlineBytes its inline sections.
	maxManifestBytes = 4 << 20
	MaxInlineBytes   = 8 << 20
	manifestDir      = "points"
)

// ManifestName returns the name of a manifest's object.
func ManifestName(number uint64) string { return numbered(manifestDir, number) }

// CreateManifest stores a manifest. Everything that it names must exist. The error matches fs.ErrExist if its number is
// taken. After any other error, the manifest may or may not exist.
func (a *Archive) CreateManifest(ctx context.Context, m *Manifest) error {
	var text bytes.Buffer
	if err := errors.Join(m.validate(), writeJSON(&text, m, maxManifestBytes)); err != nil {
		return fmt.Errorf("manifest %d is invalid: %w", m.Number, err)
	}
	object := binary.LittleEndian.AppendUint32(newObject(), uint32(text.Len()))
	return a.create(ctx, ManifestName(m.Number), slices.Concat(object, text.Bytes(), m.Inline))
}

// Manifest returns the manifest with the given number.
func (a *Archive) Manifest(ctx context.Context, number uint64) (*Manifest, error) {
	payload, err := a.get(ctx, ManifestName(number))
	if err != nil {
		return nil, err
	}
	m, err := parseManifest(payload)
	if err == nil && m.Number != number {
		err = errMalformed
	}
	if err != nil {
		return nil, &ObjectError{ManifestName(number), err}
	}
	return m, nil
}

func parseManifest(payload []byte) (*Manifest, error) {
	if len(payload) < 4 || int64(binary.LittleEndian.Uint32(payload)) > int64(len(payload)-4) {
		return nil, errMalformed
	}
	end := 4 + int(binary.LittleEndian.Uint32(payload))
	m := &Manifest{Inline: payload[end:]}
	if err := readJSON(bytes.NewReader(payload[4:end]), m, maxManifestBytes); err != nil {
		return nil, err
	}
	return m, m.validate()
}

// validate checks everything that a reader uses as an index, a size or the bound of a loop.
func (m *Manifest) validate() error {
	next := 0
	for i := range m.Ranges {
		r := &m.Ranges[i]
		if r.First != next || r.Slots <= 0 || r.Slots > slot.Count || !r.valid(m) {
			return fmt.Errorf("its range at slot %d is invalid", next)
		}
		next += r.Slots
	}
	if next != slot.Count || m.Number == 0 || m.Number > maxSize || m.PreviousEvents >= m.Number ||
		m.LastPoint.Number > m.Number || (m.LastPoint.Number == m.Number) != m.IsPoint() ||
		m.Retention.Oldest.Number > m.LastPoint.Number || !m.State.Blob.valid(StateBlob) ||
		len(m.Inline) > MaxInlineBytes {
		return errMalformed
	}
	return nil
}

func (r *Range) valid(m *Manifest) bool {
	s, container := &r.Section, int64(len(m.Inline))
	if s.Blob != (Blob{}) {
		container = s.Blob.Size
	}
	sectionOK := (s.Blob == Blob{} || s.Blob.valid(ChangesBlob)) && s.Length <= r.End.Offset &&
		s.Offset >= 0 && s.Size >= 0 && s.Size <= container && s.Offset <= container-s.Size
	baseOK := !r.HasBase() || r.Base.Blob.valid(BaseBlob) && r.Base.Length <= maxSize &&
		r.Base.Position.Offset <= r.End.Offset
	return sectionOK && baseOK && r.End.Offset <= maxSize && r.FirstChanges.Number <= m.Number
}
