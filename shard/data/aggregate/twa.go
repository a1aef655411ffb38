package aggregate

import "github.com/troupedb/troupe/shard/data/gorilla"

// Enter gives an empty accumulator the sample before its bucket, so that TWA measures from the bucket's edge instead
// of from its first sample. Other functions ignore it, and TWA ignores NaN.
func (a *Accumulator) Enter(before gorilla.Sample, edge uint64) {
	if a.Func == TWA && TWA.Accepts(before.Value) {
		a.HasBefore, a.Previous, a.From = true, before, edge
	}
}

// Leave is the counterpart of Enter for the sample after the bucket. No sample may be added afterwards.
func (a *Accumulator) Leave(after gorilla.Sample, edge uint64) {
	if a.Func == TWA && TWA.Accepts(after.Value) && !a.Empty() {
		a.addArea(a.Previous.Value, Interpolate(a.Previous, after, edge), edge)
	}
}

func (a *Accumulator) addWeighted(s gorilla.Sample) {
	t := uint64(s.Time)
	switch {
	case !a.Empty():
		a.addArea(a.Previous.Value, s.Value, t)
	case a.HasBefore:
		a.To = a.From
		a.addArea(Interpolate(a.Previous, s, a.From), s.Value, t)
	default:
		a.From, a.To = t, t
	}
	a.Previous = s
}

// addArea extends the area to the time t by a trapezoid whose sides are v and w.
func (a *Accumulator) addArea(v, w float64, t uint64) {
	a.Value += float64((v + w) * distance(a.To, t) / 2)
	a.To = t
}

func (a *Accumulator) weightedAverage() float64 {
	if a.From == a.To {
		return a.Previous.Value
	}
	return a.Value / distance(a.From, a.To)
}

// Interpolate returns the value at the time t on the straight line between two samples, which can be in either order.
func Interpolate(p, q gorilla.Sample, t uint64) float64 {
	if p.Time > q.Time {
		p, q = q, p
	}
	return p.Value + distance(uint64(p.Time), t)*(q.Value-p.Value)/float64(q.Time-p.Time)
}

func distance(s, t uint64) float64 { return float64(max(s, t) - min(s, t)) }
