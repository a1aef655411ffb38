package replication

import (
	"encoding/binary"

	"github.com/troupedb/troupe/shard/storage/changelog"
)

// A replica applies records only once it knows that they are committed. The commit position normally travels with the
// next frame of records, or with the next heartbeat, and so costs no message. The primary sends it at once only while
// something is waiting for the replica to apply the log.

// commitAnnouncer tracks what a replica knows about the commit position. It is guarded by the link's mutex.
type commitAnnouncer struct {
	position  func() uint64 // returns the log's commit position
	sent      uint64        // the end of the last records that were sent
	announced uint64        // the last commit position that was sent

	requestWaiting bool // a request is queued behind the records
	servesReads    bool // the replica's last acknowledgement says so
	wanted         chan struct{}
}

// announce returns the commit position for the frame that is about to be sent.
func (c *commitAnnouncer) announce() uint64 {
	c.announced = min(c.position(), c.sent)
	return c.announced
}

// hasNews reports whether announce would return a higher position than it last did.
func (c *commitAnnouncer) hasNews() bool { return min(c.position(), c.sent) > c.announced }

// isWanted reports whether the next commit position must be sent at once.
func (c *commitAnnouncer) isWanted() bool {
	return (c.requestWaiting || c.servesReads) && c.announced < c.sent
}

// wakeIfWanted wakes announceLoop if it has work to do.
func (c *commitAnnouncer) wakeIfWanted() {
	if c.isWanted() {
		select {
		case c.wanted <- struct{}{}:
		default:
		}
	}
}

func (l *replicaLink) setRequestWaiting(waiting bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.commits.requestWaiting = waiting
	l.commits.wakeIfWanted()
}

// sendCommit sends a frameCommit. The caller must hold l.mu.
func (l *replicaLink) sendCommit() {
	var frame [lengthBytes + commitBytes]byte
	l.send(binary.LittleEndian.AppendUint64(append(frame[:lengthBytes], frameCommit), l.commits.announce()), nil, false)
}

// sendCommitIfNew sends a frameCommit unless the replica knows the commit position.
func (l *replicaLink) sendCommitIfNew() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.commits.hasNews() {
		l.sendCommit()
	}
}

// announceLoop sends each new commit position while that is wanted. It runs until the link fails.
func (l *replicaLink) announceLoop(log *changelog.Log) {
	advanced := make(chan struct{}, 1)
	signal := func() { advanced <- struct{}{} }
	for {
		seen := log.Committed()
		l.mu.Lock()
		if l.commits.isWanted() && l.commits.hasNews() {
			l.sendCommit()
		}
		next := l.commits.wanted
		if l.commits.isWanted() {
			next = advanced
			log.NotifyOnCommit(seen, signal)
		}
		l.mu.Unlock()
		select {
		case <-next:
		case <-l.done:
			return
		}
	}
}

// commitPosition returns the commit position to announce to replicas. It returns 0 once the Manager is stopping,
// because commits then no longer wait for every in-sync replica, and a failover may cut the log below them.
func (mgr *Manager) commitPosition() uint64 {
	position := mgr.opts.Log.Committed()
	if mgr.stopping.Load() {
		return 0
	}
	return position
}
