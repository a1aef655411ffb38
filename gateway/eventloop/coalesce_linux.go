package eventloop

// maxCoalescedEvents is the number of handled events at which an iteration stops polling for more.
const maxCoalescedEvents = 12

// pollMore is called when an iteration has handled its events. If the iteration is about to send to other nodes,
// pollMore first flushes client replies and then polls again. Commands that have arrived in the meantime join the same
// iteration, which reduces the number of messages between nodes. It returns the number of new events.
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
