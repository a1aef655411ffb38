package changelog

import "time"

// AddDelayedReader adds a reader that commits each record only after d, as if the record had to reach a disk or another
// node. Calling stop removes the reader. It is intended for tests.
func (l *Log) AddDelayedReader(d time.Duration) (stop func()) {
	return l.AddReader(func(r *Reader, _ []byte, end uint64) {
		if d == 0 {
			r.Commit(end)
			return
		}
		time.AfterFunc(d, func() { r.Commit(end) })
	}).Close
}
