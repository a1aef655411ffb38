package aggregate

// Buckets divides time into intervals of a positive Duration, one of which starts at Align. Neither Align nor any
// timestamp is negative.
type Buckets struct {
	Duration, Align int64
}

// Start returns the start of the bucket that contains t. The earliest bucket is cut off at 0.
func (b Buckets) Start(t int64) int64 { return max(t-b.offset(t), 0) }

// End returns the start of the bucket after the one that contains t, which can exceed the largest timestamp.
func (b Buckets) End(t int64) uint64 { return uint64(t) + uint64(b.Duration-b.offset(t)) }

// offset returns the position of t within its bucket.
func (b Buckets) offset(t int64) int64 {
	offset := (t - b.Align) % b.Duration
	if offset < 0 {
		offset += b.Duration
	}
	return offset
}
