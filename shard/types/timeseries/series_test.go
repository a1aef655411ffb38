package timeseries_test

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/data/aggregate"
	"github.com/troupedb/troupe/shard/data/gorilla"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/rdb"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
	"github.com/troupedb/troupe/shard/types/timeseries"
)

var makers = &keyspace.Makers{timeseries.Kind: timeseries.Type.Maker}

// seriesHarness runs commands and steps on the key "k".
type seriesHarness struct {
	*enginetest.Harness
	t testing.TB
}

func newSeriesHarness(t testing.TB) seriesHarness {
	return seriesHarness{enginetest.New(t, timeseries.Commands), t}
}

// run runs a command or a step. The arguments may hold several words.
func (h seriesHarness) run(name string, args ...any) string {
	return h.runArgs(bytes.Fields(fmt.Appendln([]byte(name+" k "), args...))...)
}

func (h seriesHarness) runArgs(args ...[]byte) string {
	r := engine.Request{Cmd: h.Table.Find(string(args[0])), Args: args, Key: 1, Now: h.Now}
	r.Out = &reply.Writer{Proto: reply.RESP2}
	r.Slot = h.Engine.KS.SlotOf(r.Args[1])
	h.Engine.Step(&r, h.Journal)
	return string(r.Out.Buf)
}

func (h seriesHarness) series() *timeseries.Series {
	return h.Engine.KS.Object(h.Record("k")).(*timeseries.Series)
}

func (h seriesHarness) samples(from, to int64, reverse bool) (all []gorilla.Sample) {
	for batch := range h.series().Samples(from, to, reverse, new([]gorilla.Sample)) {
		all = append(all, batch...)
	}
	return all
}

func (h seriesHarness) image() string {
	if h.Snapshot() == "" {
		return ""
	}
	return string(h.Engine.KS.AppendImage(nil, h.Record("k")))
}

func (h seriesHarness) dump() []byte {
	e := rdb.Encoder{NoCompression: true, File: true}
	value, rest := e.Value(nil, h.Engine.KS, h.Record("k"))
	for more := rest != nil; more; {
		value, more = e.More(value, rest, 100)
	}
	return value
}

// restore stores a payload. The operations of a valid payload must always apply.
func (h seriesHarness) restore(payload []byte) error {
	entry := &keyspace.Entry{Name: []byte("k")}
	payload = rdb.AppendFooter(slices.Clip(payload))
	return rdb.ReadPayload(payload, entry, h.Config, 1<<24, true, func(ops []byte) []byte {
		h.apply(ops)
		return nil
	})
}

func (h seriesHarness) apply(ops []byte) {
	imp := keyspace.NewImport(h.Engine.KS, makers)
	defer imp.Finish()
	if err := imp.Apply(ops); err != nil {
		h.t.Fatal(err)
	}
}

// sampleModel holds the values of a series by their timestamps.
type sampleModel map[int64]float64

// change makes a random change to the series and the model. The timestamps tend to be near now.
func (m sampleModel) change(h seriesHarness, r *rand.Rand, now int64) {
	time, value := max(0, now-r.Int64N(1<<r.IntN(10))), float64(r.IntN(1<<r.IntN(20)))/10
	switch r.IntN(30) {
	case 0:
		to, before := time+r.Int64N(40), len(m)
		maps.DeleteFunc(m, func(t int64, _ float64) bool { return time <= t && t <= to })
		if got := h.run("~tsdel", time, to); !strings.HasPrefix(got, fmt.Sprintf(":%d\r\n", before-len(m))) {
			h.t.Fatalf("deleting %d samples replies %q", before-len(m), got)
		}
	case 1:
		h.run("ts.alter", "CHUNK_SIZE", 48<<r.IntN(4), "LABELS", strings.Repeat("a b ", r.IntN(3)))
	case 2:
		h.run("~tsaddrule", r.IntN(5), "AGGREGATION", aggregate.Min+aggregate.Func(r.IntN(15)), 1+r.IntN(50))
	case 3:
		h.run("~tsunlink", "d", r.IntN(5))
		h.run("~tsrelink", "d", r.IntN(2), 2+r.IntN(3))
	default:
		m[time] += value
		h.run("~tsadd", time, value, "ON_DUPLICATE SUM")
	}
}

func (m sampleModel) check(h seriesHarness, from, to int64) {
	var want []gorilla.Sample
	for _, time := range slices.Sorted(maps.Keys(m)) {
		if from <= time && time <= to {
			want = append(want, gorilla.Sample{Time: time, Value: m[time]})
		}
	}
	for _, reverse := range []bool{false, true} {
		if got := h.samples(from, to, reverse); !slices.Equal(got, want) {
			h.t.Fatalf("from %d to %d:\n got %v\nwant %v", from, to, got, want)
		}
		slices.Reverse(want)
	}
}

// TestRandomChanges compares a series with a model, with its state before a rollback, with its replica, and with the
// result of restoring its payload.
func TestRandomChanges(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for round := range 10 {
		h, replica, model := newSeriesHarness(t), newSeriesHarness(t), sampleModel{}
		recorder := keyspace.NewRecorder(h.Engine.KS)
		h.run("ts.create", "CHUNK_SIZE 48 ENCODING", []string{"COMPRESSED", "UNCOMPRESSED"}[round%2])
		for now := int64(0); now < 600; now += 3 {
			before, changed := h.image(), maps.Clone(model)
			h.Journal = &keyspace.Journal{}
			for range r.IntN(8) {
				changed.change(h, r, now)
			}
			if r.IntN(3) > 0 {
				h.Engine.KS.Commit(h.Journal)
				before, model = h.image(), changed
			} else {
				h.Engine.KS.Rollback(h.Journal)
			}
			replica.apply(recorder.Drain())
			if h.image() != before || replica.image() != before {
				t.Fatalf("primary %q\nreplica %q\nwant %q", h.image(), replica.image(), before)
			}
			model.check(h, r.Int64N(now+1), now-r.Int64N(20))
		}
		if err := replica.restore(h.dump()); err != nil || !bytes.Equal(replica.dump(), h.dump()) {
			t.Fatalf("the restored series differs: %v", err)
		}
		model.check(replica, 0, math.MaxInt64)
	}
}

// TestCostOfSamples checks the memory of samples, and the bytes that each of them logs. The limit for memory is a
// tenth above that of RedisTimeSeries.
func TestCostOfSamples(t *testing.T) {
	const samples, maxLogged = 30_000, 100
	h := newSeriesHarness(t)
	recorder := keyspace.NewRecorder(h.Engine.KS)
	h.run("ts.create")
	recorder.Drain()
	for i := range samples {
		h.run("~tsadd", 1000*i, i)
		if logged := len(recorder.Drain()); logged > maxLogged {
			t.Fatalf("sample %d logs %d bytes", i, logged)
		}
	}
	if perSample := float64(h.series().MemBytes()) / samples; perSample > 1.87 {
		t.Errorf("a sample of a counter takes %.2f bytes", perSample)
	}
	h.run("ts.alter", "RETENTION 1000")
	for i := range 3000 {
		h.run("~tsadd", 1000*(samples+i), i)
	}
	if size := h.series().MemBytes(); size > 10<<10 {
		t.Errorf("a series with two retained samples takes %d bytes", size)
	}
}

// exercise runs commands that must be safe on any series.
func (h seriesHarness) exercise() {
	for _, time := range []int64{15, 0, 1000, math.MaxInt64} {
		h.run("~tsadd", time, 1, "ON_DUPLICATE SUM")
		h.run("~tsinfo", strings.Repeat("1", timeseries.MaxRules), "DEBUG")
		h.dump()
		byTime := func(a, b gorilla.Sample) int { return cmp.Compare(a.Time, b.Time) }
		if all := h.samples(0, math.MaxInt64, false); !slices.IsSortedFunc(all, byTime) {
			h.t.Fatalf("out of order: %v", all)
		}
		h.run("~tsdel", time/2, time)
	}
}

func filledHarness(t testing.TB, options string) seriesHarness {
	h := newSeriesHarness(t)
	for i := range 12 {
		h.run("~tsadd", i*i, float64(i)/3, "CHUNK_SIZE 48", options)
		h.run("~tsaddrule", i, "AGGREGATION", aggregate.Max+aggregate.Func(i), 20)
	}
	return h
}

func FuzzPayload(f *testing.F) {
	header := func(version uint8) []byte {
		return codec.AppendModuleID([]byte{codec.TypeModule}, timeseries.Type.Name, int(version))
	}
	const current = uint8(9)
	for _, options := range []string{"RETENTION 100 LABELS a b", "UNCOMPRESSED"} {
		items, ok := bytes.CutPrefix(filledHarness(f, options).dump(), header(current))
		if !ok {
			f.Fatal("the payload has an unexpected header")
		}
		f.Add(current, items)
	}
	f.Fuzz(func(t *testing.T, version uint8, items []byte) {
		payload := append(header(version), items...)
		h := newSeriesHarness(t)
		if err := h.restore(payload); err == nil {
			h.exercise()
		}
	})
}

// FuzzPart forges what a backup archive can contain.
func FuzzPart(f *testing.F) {
	filledHarness(f, "LABELS a b").series().Parts(nil, func(name, val []byte) bool {
		f.Add(bytes.Clone(name), bytes.Clone(val), uint8(8), uint8(len(val)))
		return true
	})
	f.Fuzz(func(t *testing.T, name, val []byte, from, to uint8) {
		h := filledHarness(t, "")
		h.series().Splice(name, keyspace.Splice{From: int(from), To: int(to), Text: val[min(int(from), len(val)):]})
		h.series().Put(name, val)
		h.exercise()
	})
}

// FuzzWriteArguments checks that a write which fails changes nothing.
func FuzzWriteArguments(f *testing.F) {
	f.Add("4 1.5 ON_DUPLICATE MIN RETENTION 5 ENCODING COMPRESSED CHUNK_SIZE 64 IGNORE 1 2 LABELS a b")
	f.Add("1e3 TIMESTAMP * DUPLICATE_POLICY")
	f.Add("- +")
	f.Fuzz(func(t *testing.T, args string) {
		for _, name := range []string{"ts.create", "ts.alter", "~tsadd", "~tsmadd", "~tsincrby", "~tsdel"} {
			for _, h := range []seriesHarness{newSeriesHarness(t), filledHarness(t, "")} {
				if !h.Table.Find(name).AcceptsArgCount(2 + len(strings.Fields(args))) {
					continue
				}
				before := h.image()
				got := h.run(name, args)
				if got[0] == '-' && h.image() != before {
					t.Errorf("%s replies %q, and has changed the key", name, got)
				}
			}
		}
	})
}

func TestFractionsHaveTheirShortestForm(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 100_000 {
		divisor := math.Pow10(r.IntN(7))
		value := (divisor + float64(r.Int64N(1<<r.IntN(53)))) / divisor
		w := reply.Writer{Proto: reply.RESP2}
		timeseries.WriteValue(&w, value)
		if got, want := string(w.Buf), "+"+strconv.FormatFloat(value, 'f', -1, 64)+"\r\n"; got != want {
			t.Fatalf("got %s, want %s", got, want)
		}
	}
}

// TestDestinationDiscardsSamples is not a recorded case, because Redis sends a surplus reply for each such sample.
func TestDestinationDiscardsSamples(t *testing.T) {
	source, destination := newSeriesHarness(t), newSeriesHarness(t)
	source.run("ts.create")
	source.run("~tsaddrule", "d AGGREGATION sum 10")
	destination.run("ts.create", "IGNORE 15 5")
	destination.run("~tssetsource", "s")
	source.run("~tsadd", 0, 1)
	for time := 10; time <= 30; time += 10 {
		change, _ := reply.Parse(reply.SkipValue(reply.SkipValue([]byte(source.run("~tsadd", time, 1)))))
		destination.runArgs([]byte("~tscompact"), []byte("k"), []byte("s"), change.Bulk)
	}
	sampleModel{0: 1, 20: 1}.check(destination, 0, math.MaxInt64)
}

// TestLongKeyIsNotRepeatedForEachChunk checks the size of the operations that a payload is decoded to.
func TestLongKeyIsNotRepeatedForEachChunk(t *testing.T) {
	h := newSeriesHarness(t)
	for i := range 300 {
		h.run("~tsadd", i, 1, "CHUNK_SIZE 48 UNCOMPRESSED")
	}
	entry, size := &keyspace.Entry{Name: make([]byte, 1<<20)}, 0
	err := rdb.ReadPayload(rdb.AppendFooter(h.dump()), entry, h.Config, 0, true, func(ops []byte) []byte {
		size += len(ops)
		return nil
	})
	if err != nil || size > 2*len(entry.Name) {
		t.Errorf("%d bytes: %v", size, err)
	}
}
