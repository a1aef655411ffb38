package stats

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// A latency falls between the bounds of its bucket.
func TestBucketBounds(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		d := time.Duration(rapid.Int64Range(1000, int64(20*time.Second)).Draw(t, "d"))
		bucket := BucketOf(d)
		// Bucketing has a resolution of one microsecond.
		if low := d.Truncate(time.Microsecond); low >= BucketUpperBound(bucket) ||
			bucket > 0 && d+time.Microsecond < BucketUpperBound(bucket-1) {
			t.Fatalf("%v is in bucket %d, whose upper bound is %v", d, bucket, BucketUpperBound(bucket))
		}
	})
}

func TestPercentile(t *testing.T) {
	var h Histogram
	if h.Quantile(0.5) != 0 {
		t.Error("an empty histogram has a non-zero percentile")
	}
	h[BucketOf(100*time.Microsecond)], h[BucketOf(50*time.Millisecond)] = 98, 2
	if p := h.Quantile(0.5); p < 70*time.Microsecond || p > 140*time.Microsecond {
		t.Errorf("p50 = %v, want about 100µs", p)
	}
	if p := h.Quantile(0.99); p < 35*time.Millisecond || p > 70*time.Millisecond {
		t.Errorf("p99 = %v, want about 50ms", p)
	}
}

// TestHistory checks that each sample is stored at the right time, even after gaps.
func TestHistory(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var h History
		second := int64(1_800_000_000)
		model := map[int64]float32{}
		for range rapid.IntRange(1, 1500).Draw(t, "seconds") {
			if second++; rapid.IntRange(0, 200).Draw(t, "gap") == 0 {
				second += int64(rapid.IntRange(1, 900).Draw(t, "gap length"))
			}
			m := Sample{Values: Values{Commands: float32(second % 100)}}
			model[second] = m.Values[Commands]
			h.Add(second, &m)
		}
		s := h.Since(0, 0)
		if last := s.From + int64(len(s.Samples)) - 1; last != second ||
			int64(len(s.Samples)) > Resolutions[0].MaxSamples {
			t.Fatalf("%d samples end at %d, want %d", len(s.Samples), last, second)
		}
		for i := range s.Samples {
			if at := s.From + int64(i); s.Samples[i].Values[Commands] != model[at] {
				t.Fatalf("at %d: got %v, want %v", at, s.Samples[i].Values[Commands], model[at])
			}
		}
		if since := h.Since(0, second-3); len(since.Samples) > 4 || since.From < second-3 {
			t.Fatalf("Since(%d) returned %d samples starting at %d", second-3, len(since.Samples), since.From)
		}
	})
}

// TestSeriesAdd checks that samples are matched by time when the two series start at different times.
func TestSeriesAdd(t *testing.T) {
	series := func(from int64, values ...float32) Series {
		s := Series{Step: 10, From: from}
		for _, v := range values {
			s.Samples = append(s.Samples, Sample{Values: Values{BytesOut: v}})
		}
		return s
	}
	for _, c := range []struct{ a, b, want Series }{
		{series(100, 1, 2), series(100, 10, 20), series(100, 11, 22)},
		{series(100, 1, 2), series(80, 10, 20, 30, 40, 50), series(80, 10, 20, 31, 42, 50)},
		{series(100, 1), series(120, 5), series(100, 1, 0, 5)},
		{Series{}, series(120, 5), series(120, 5)},
		{series(120, 5), Series{}, series(120, 5)},
	} {
		got := c.a
		got.Add(&c.b)
		if !reflect.DeepEqual(got, c.want) {
			t.Errorf("got %v, want %v", got, c.want)
		}
	}
}

// TestTop checks that Top finds a key with a fifth of the load among a million other keys, and estimates its share.
func TestTop(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var node Top
	for second := range 20 {
		var loop Top
		for range 10_000 {
			name := fmt.Sprint("key:", r.IntN(1_000_000))
			if r.IntN(5) == 0 {
				name = "hot"
			}
			loop.Add([]byte(name), 1000, 1)
		}
		node.Merge(&loop)
		significant := node.Significant()
		if k := significant.List(1); len(k) != 1 || k[0].Name != "hot" || k[0].Fraction < 0.15 || k[0].Fraction > 0.27 {
			t.Fatalf("after %d seconds: %+v", second+1, k)
		}
	}
	if k := node.List(20)[0]; k.Calls < 1500 || k.Calls > 2800 { // expect 2000 per second
		t.Errorf("got %.0f calls per second", k.Calls)
	}
}

func TestPatterns(t *testing.T) {
	var p Patterns
	for i := range 3000 {
		p.Add(fmt.Appendf(nil, "user:%d:cart", i), 10, i%2 == 0)
	}
	p.Add([]byte("config"), 7, false)
	p.Add([]byte("a:b:c:d:e:f"), 5, false)
	p.Add([]byte("mail:ada@example.org"), 3, true)
	want := []Pattern{
		{"user:*:cart", 3000, 30_000, 1500}, {"config", 1, 7, 0}, {"a:b:c:*", 1, 5, 0}, {"mail:*", 1, 3, 1},
	}
	if got := p.List(); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v", got)
	}
	for i := range 10_000 {
		p.Add([]byte(strings.Repeat("x", i%40)+string(rune('a'+i%26))+strings.Repeat("y", i/1000)), 1, false)
	}
	if len(p.byName) > maxPatterns+1 {
		t.Errorf("%d patterns are retained", len(p.byName))
	}
	keys := int64(0)
	for _, k := range p.List() {
		keys += k.Keys
	}
	if keys != 13_003 {
		t.Errorf("the patterns total %d keys", keys)
	}
}

func BenchmarkTop(b *testing.B) {
	var t Top
	names := make([][]byte, 1<<16)
	for i := range names {
		names[i] = fmt.Appendf(nil, "key:%012d", i)
	}
	for i := range b.N {
		t.Add(names[i%len(names)], 1, 1)
	}
}

func TestSeriesJSON(t *testing.T) {
	s := Series{Step: 1, From: 7, Samples: make([]Sample, 3)}
	s.Samples[1].Values[CPU], s.Samples[2].Latency[5] = 1.25, 9
	text, err := json.Marshal(s)
	if err != nil {
		t.Fatal(err)
	}
	var decoded Series
	if err := json.Unmarshal(text, &decoded); err != nil || !reflect.DeepEqual(decoded, s) {
		t.Errorf("%v: %s became %v", err, text, decoded)
	}
}

// TestTrend checks that a baseline appears after a few minutes, and that it switches to the same time of day once a day
// of history exists.
func TestTrend(t *testing.T) {
	var h History
	now := int64(0)
	runUntil := func(end int64) Trend {
		for ; now < end; now += 10 {
			var m Sample
			m.Values[Commands], m.Values[Memory] = 100, float32(now)
			if now%86400 >= 43200 {
				m.Values[Commands] = 5000
			}
			m.Latency[BucketOf(time.Millisecond)] = 100
			h.Add(now+9, &m)
		}
		return h.Trend(now)
	}
	if got := runUntil(300); got.Baseline != nil || got.Growth != 0 {
		t.Errorf("after five minutes: %+v", got)
	}
	if got := runUntil(43200 + 240); got.Baseline.Daily || got.Baseline.Commands != (Range{100, 100}) ||
		got.Growth < 0.9 || got.Growth > 1.1 {
		t.Errorf("on the first day: %+v, %+v", got, got.Baseline)
	}
	if b := runUntil(86400 + 43200 + 240).Baseline; !b.Daily || b.Commands != (Range{100, 5000}) || b.P99[1] < 0.7 ||
		b.P99[1] > 1.5 {
		t.Errorf("on the second day: %+v", b)
	}
}
