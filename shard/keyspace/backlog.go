package keyspace

import "github.com/troupedb/troupe/shard/backlog"

// AppendBacklogOp appends an operation that makes an Import pass op to backlog.Backlog.Apply.
func AppendBacklogOp(dst, op []byte) []byte { return appendText(append(dst, opBacklog), op) }

// IsBacklogOp reports whether the operations of a log record change the backlog. Such a record has no other operation,
// and is not itself appended to the backlog.
func IsBacklogOp(ops []byte) bool { return len(ops) > 0 && ops[0] == opBacklog }

// backlogCopy is a scan's progress through the keyspace's backlog. The backlog is copied after the keys, because most
// of what it holds at the start of a long scan has been trimmed by the end.
type backlogCopy struct {
	backlog.Cursor
	state backlogState
}

type backlogState uint8

const (
	backlogUncopied backlogState = iota
	backlogCaughtUp              // The copy has reached the end once, so what it lacks now counts as changes.
	backlogOmitted
)

// OmitBacklog makes a new scan leave out the backlog.
func (s *SnapshotScan) OmitBacklog() { s.backlog.state = backlogOmitted }

// copyBacklog copies about targetBytes of the backlog and all that it has gained since the last call. It reports
// whether more remains.
func (s *SnapshotScan) copyBacklog(targetBytes int, frozen bool) (hasMore bool) {
	if s.backlog.state == backlogOmitted || s.backlog.state == backlogUncopied && !frozen && s.remainingKeys() > 0 {
		return false
	}
	caughtUp := s.backlog.Next(s.ks.Backlog, max(targetBytes, 1), func(op []byte) {
		s.changes.ops = AppendBacklogOp(s.changes.ops, op)
	})
	if caughtUp {
		s.backlog.state = backlogCaughtUp
	}
	return !caughtUp
}

// backlogBehind returns the number of bytes of the backlog that are not copied yet, if the copy is in the given state.
func (s *SnapshotScan) backlogBehind(state backlogState) int {
	if s.backlog.state != state || !s.ks.Backlog.On() {
		return 0
	}
	return s.backlog.Behind(s.ks.Backlog)
}
