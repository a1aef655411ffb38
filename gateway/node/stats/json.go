package stats

import (
	"encoding/json"
	"math"
)

// seriesJSON is the JSON form of a Series. Its field names are a stable interface.
type seriesJSON struct {
	Step int64 `json:"step"` // seconds per sample
	From int64 `json:"from"` // Unix time of the first sample
	// Values holds, for each metric, one value per sample.
	Values map[string][]float32 `json:"values"`
	// Latency holds, for each sample, pairs of a bucket index (see BucketUpperBound) and the number of commands in that
	// bucket.
	Latency [][]uint32 `json:"latency"`
}

// MarshalJSON implements json.Marshaler.
func (s Series) MarshalJSON() ([]byte, error) {
	out := seriesJSON{
		Step: s.Step, From: s.From, Values: map[string][]float32{}, Latency: make([][]uint32, len(s.Samples)),
	}
	for v, name := range MetricNames {
		list := make([]float32, len(s.Samples))
		for i := range s.Samples {
			list[i] = round(s.Samples[i].Values[v])
		}
		out.Values[name] = list
	}
	for i := range s.Samples {
		out.Latency[i] = s.Samples[i].Latency.Pairs()
	}
	return json.Marshal(out)
}

// UnmarshalJSON implements json.Unmarshaler.
func (s *Series) UnmarshalJSON(b []byte) error {
	var in seriesJSON
	if err := json.Unmarshal(b, &in); err != nil {
		return err
	}
	*s = Series{Step: max(in.Step, 1), From: in.From, Samples: make([]Sample, len(in.Latency))}
	for v, name := range MetricNames {
		for i, value := range in.Values[name] {
			if i < len(s.Samples) {
				s.Samples[i].Values[v] = value
			}
		}
	}
	for i, pairs := range in.Latency {
		s.Samples[i].Latency.addPairs(pairs)
	}
	return nil
}

// ByName returns the values by the names of their metrics, rounded as in the JSON form of a Series.
func (v *Values) ByName() map[string]float32 {
	byName := map[string]float32{}
	for i, name := range MetricNames {
		byName[name] = round(v[i])
	}
	return byName
}

// round rounds v to five significant digits, to keep the JSON short.
func round(v float32) float32 {
	if v == 0 || v != v {
		return 0
	}
	scale := math.Pow(10, 4-math.Floor(math.Log10(math.Abs(float64(v)))))
	return float32(math.Round(float64(v)*scale) / scale)
}
