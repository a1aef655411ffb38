package persist

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

// A rollback cannot truncate the journal, because each log has its own limit. Open instead skips what lies beyond the
// limits, and then appends entries of kindRollback. A later Open that finds such an entry starts over with that limit.
// A checkpoint round removes the entries that it voids before the entry itself, so such a round is due at once.

// rollback voids the entries and checkpoints of a log that lie beyond a position and before a journal offset.
type rollback struct {
	log      topology.IncarnationID
	position uint64
	offset   uint64 // math.MaxUint64 until the rollback is in the journal
}

type rollbacks []rollback

// errStartOver means that the loader has used something that a rollback voids.
var errStartOver = errors.New("persist: the journal must be loaded again")

// errLimitRemoved means that checkpoints have replaced the part of the journal that a rollback needs.
var errLimitRemoved = errors.New("the journal no longer contains that position")

func newRollbacks(limits map[topology.IncarnationID]uint64) (list rollbacks) {
	for _, log := range slices.Sorted(maps.Keys(limits)) {
		list = append(list, rollback{log, limits[log], math.MaxUint64})
	}
	return list
}

// limit returns the highest position of log that counts in an entry or checkpoint that ends at the given offset.
func (list rollbacks) limit(log topology.IncarnationID, offset uint64) uint64 {
	limit := uint64(math.MaxUint64)
	for _, r := range list {
		if r.log == log && offset < r.offset {
			limit = min(limit, r.position)
		}
	}
	return limit
}

// checkOwnLimit returns errLimitRemoved if the node's own log is to be rolled back behind one of the named checkpoints.
// The journal may still have that position because of an arrival, but not the data to which its records apply.
func (l *loader) checkOwnLimit(names []string) error {
	limit, ok := l.opts.Limits[OwnLog]
	if !ok || len(l.segments) == 0 || l.segments[0].start == 0 {
		return nil
	}
	for _, name := range names {
		if id, ok := parseCheckpointName(name); ok && id.role == rolePrimary && id.position > limit {
			return fmt.Errorf("cannot roll back to position %d: %w", limit, errLimitRemoved)
		}
	}
	return nil
}

// admit cuts an entry that ends at the given offset to its log's limit, and reports whether anything remains of it.
func (l *loader) admit(e *Entry, offset uint64) (bool, error) {
	if limit, ok := l.opts.Limits[e.Log]; ok && e.Log == OwnLog && !l.hasOwnEntry && e.start() > limit {
		return false, fmt.Errorf("cannot roll back to position %d: %w", limit, errLimitRemoved)
	}
	l.hasOwnEntry = l.hasOwnEntry || e.Log == OwnLog
	limit := l.rollbacks.limit(e.Log, offset)
	// A replica that starts over can receive earlier positions again. A shard can leave it long after its position.
	wasPast := l.pastLimit[e.Log] && e.Kind != kindRelease && e.Kind != kindFree
	e.Applied = min(e.Applied, limit)
	if wasPast || e.Position <= limit {
		return !wasPast, nil
	}
	l.pastLimit[e.Log] = true
	if e.start() >= limit {
		// If the limit falls among records that the primary has omitted, the replica has still reached it.
		r := l.copies.Replicas[e.Log]
		e.Payload, e.Position = nil, limit
		return e.Kind == Records && r != nil && r.Stored != 0 && r.Stored < limit, nil
	}
	e.Payload, e.Position = e.Payload[:limit-e.start()], limit
	return true, nil
}

// readRollback handles an entry of kindRollback that ends at the given offset.
func (l *loader) readRollback(e *Entry, offset uint64) error {
	r := rollback{e.Log, e.Position, offset}
	if slices.Contains(l.rollbacks, r) {
		delete(l.pastLimit, e.Log)
		return nil
	}
	l.rollbacks = append(l.rollbacks, r)
	return errStartOver
}

// writeRollbacks records Options.Limits in the journal.
func (s *Store) writeRollbacks() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range newRollbacks(s.opts.Limits) {
		if err := s.write(Entry{Kind: kindRollback, Log: r.log, Position: r.position}); err != nil {
			return err
		}
	}
	return nil
}
