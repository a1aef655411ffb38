package eventloop

// maxGathered is from how many events on a turn ends without looking for more.
const maxCoalescedEvents = 12

// gather is called when a turn has handled its events. If the turn is about to send to other nodes, clients get their replies first,
// and what has come by then is a part of the same turn: fewer messages go between nodes. It returns how many events it has found.
func (l *loop) pollMore(handled int) int {
	worker, ok := l.worker.(Coalescer)
	if !ok || handled >= maxCoalescedEvents || len(l.pending.conns) > 0 || l.stopping {
		return 0
	}
	log := l.driver.gate.Log
	if !worker.FlushReplies() && (log == nil || !log.HasUnsent()) {
		return 0
	}
	if log != nil {
		l.held.release(log)
	}
	return l.poll(0, 0)
}
