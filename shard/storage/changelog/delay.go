package changelog

import "time"

// Delay adds a reader that reports each record safe only after d, as if the record had to reach a disk or another
// node. It is for tests. stop ends that.
func (l *Log) AddDelayedReader(d time.Duration) (stop func()) {
	return l.AddReader(func(r *Reader, _ []byte, end uint64) {
		if d == 0 {
			r.Commit(end)
			return
		}
		time.AfterFunc(d, func() { r.Commit(end) })
	}).Close
}
