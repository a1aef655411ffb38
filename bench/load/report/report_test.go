package report

import (
	"bytes"
	"encoding/json"
	"encoding/xml"
	"errors"
	"io"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode/utf8"
)

func TestMedian(t *testing.T) {
	for _, c := range []struct {
		values []float64
		want   float64
	}{
		{nil, 0}, {[]float64{3}, 3}, {[]float64{4, 1}, 2.5}, {[]float64{9, 1, 5}, 5}, {[]float64{8, 2, 4, 6}, 5},
	} {
		before := append([]float64(nil), c.values...)
		if got := Median(c.values); got != c.want {
			t.Errorf("median of %v is %v, want %v", c.values, got, c.want)
		}
		if !reflect.DeepEqual(before, append([]float64(nil), c.values...)) {
			t.Errorf("%v was reordered to %v", before, c.values)
		}
	}
}

func round(ops float64) Round {
	return Round{Requests: 100, Seconds: 1, OpsPerSecond: ops, CPUMicros: ops / 10, P50Micros: 1000, P99Micros: 2000,
		P999Micros: 3000, RSSBytes: 10 << 20}
}

func row(name string, pipeline int, target, peer []Round) Row {
	r := NewRow(name, pipeline, target)
	r.Add("peer", peer)
	return r
}

func sample() *Report {
	peer := round(50)
	peer.P999Micros = 0 // not measured
	memory := NewMemory("fill", 1000, Footprint{BeforeBytes: 1 << 20, AfterBytes: 2 << 20, PeakBytes: 3 << 20})
	memory.Add("peer", Footprint{BeforeBytes: 1 << 20, AfterBytes: 3 << 20})
	return &Report{
		Format:  FormatVersion,
		Started: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC),
		Machine: Machine{OS: "linux", Arch: "amd64", CPUs: 2, Go: "go1.26"},
		Target: Server{
			Name: "target", Addr: "127.0.0.1:7000", Version: "troupe 1", PIDs: []int{12}, CPUSource: "kernel",
		},
		Peers: []Server{
			{Name: "peer", Addr: "127.0.0.1:7001", Version: "redis 7.0.15", PIDs: []int{13}, CPUSource: "kernel"},
		},
		Rows: []Row{
			row("GET", 16, []Round{round(1_234_567), round(100), round(200)}, []Round{round(50), peer, peer}),
			row("EXEC", 1, []Round{round(10)}, []Round{round(20)}),
		},
		Memory: []Memory{memory},
		Notes:  []string{"<careful> & slow"},
	}
}

func TestRowComputesMediansAndRatios(t *testing.T) {
	row := sample().Rows[0]
	if row.Target.Median.OpsPerSecond != 200 || row.Peers[0].Median.OpsPerSecond != 50 {
		t.Fatalf("medians are %+v and %+v, want 200 and 50 operations per second",
			row.Target.Median, row.Peers[0].Median)
	}
	want := Ratios{OpsPerSecond: 4, CPU: 4, P50: 1, P99: 1, P999: 0, RSS: 1}
	if row.Peers[0].Ratios != want {
		t.Fatalf("ratios are %+v, want %+v", row.Peers[0].Ratios, want)
	}
}

func TestMemoryComputesUnitCost(t *testing.T) {
	m := sample().Memory[0]
	if want := float64(1<<20) / 1000; m.Target.EachBytes != want || m.Peers[0].EachBytes != 2*want {
		t.Fatalf("target is %+v and peers are %+v; want EachBytes of %v and twice that", m.Target, m.Peers, want)
	}
	if m.Peers[0].Ratios.Each != 0.5 || math.Abs(m.Peers[0].Ratios.RSS-2.0/3) > 1e-9 {
		t.Fatalf("ratios are %+v, want 0.5 for Each and 2/3 for RSS", m.Peers[0].Ratios)
	}
}

func TestJSONRoundTrip(t *testing.T) {
	r := sample()
	var b bytes.Buffer
	if err := r.WriteJSON(&b); err != nil {
		t.Fatal(err)
	}
	var decoded Report
	dec := json.NewDecoder(&b)
	dec.DisallowUnknownFields()
	if err := dec.Decode(&decoded); err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(*r, decoded) {
		t.Fatalf("\n%+v\n%+v", *r, decoded)
	}
}

func TestTable(t *testing.T) {
	var b bytes.Buffer
	r := sample()
	r.Rows = r.Rows[:1]
	if err := r.WriteTable(&b); err != nil {
		t.Fatal(err)
	}
	want := `target 127.0.0.1:7000, troupe 1, pid 12
peer   127.0.0.1:7001, redis 7.0.15, pid 13

                             target                   peer      target / peer
workload   P  ops/s  CPU µs  p99 ms  ops/s  CPU µs  p99 ms  ops/s   CPU   p99
GET       16    200    20.0    2.00   50.0    5.00    2.00   4.00  4.00  1.00
P: pipeline depth. Values are medians.

memory  count    side  before MiB  after  peak  bytes each  ratio  CPU %
fill     1000  target         1.0    2.0   3.0      1048.6      -      -
fill     1000    peer         1.0    3.0     -      2097.2   0.50      -
note: <careful> & slow
`
	if b.String() != want {
		t.Fatalf("got\n%s\nwant\n%s", b.String(), want)
	}
}

func TestTableWithTwoPeers(t *testing.T) {
	r := sample()
	r.Peers = []Server{{Name: "redis"}, {Name: "cluster", Addr: "a:1,b:2", PIDs: []int{1, 2}, SlotAware: true}}
	r.Rows = []Row{NewRow("GET", 1, []Round{round(200)})}
	r.Rows[0].Add("redis", []Round{round(100)})
	r.Rows[0].Add("cluster", []Round{round(400)})
	r.Memory[0].Add("cluster", Footprint{AfterBytes: 4 << 20})
	var b bytes.Buffer
	if err := r.WriteTable(&b); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"target  127.0.0.1:7000", "cluster a:1,b:2, pid 1,2, slot-aware clients",
		" redis  ", " cluster  ", "GET       1    200    20.0    2.00    400    40.0    2.00   0.50  0.50  1.00\n",
		"1000  cluster ",
	} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("no %q in\n%s", want, b.String())
		}
	}
}

func TestWatchSummary(t *testing.T) {
	r := &Report{Watch: &Watch{
		Total: WatchSecond{At: 3, Requests: 1500, P50Micros: 100, Errors: 2}, ErrorTexts: []string{"CLUSTERDOWN x"},
	}}
	var b bytes.Buffer
	if err := r.WriteTable(&b); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"    3.0        1,500      0.100          -          -        2        0  total\n", "error: CLUSTERDOWN x\n",
	} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("no %q in\n%s", want, b.String())
		}
	}
	if head, line := WatchHeader(), r.Watch.Total.Line(); len(head) != len(line) {
		t.Errorf("%q\n%q", head, line)
	}
}

func TestTableWithoutPeerNamesCPUSource(t *testing.T) {
	r := &Report{Target: Server{Addr: "far:1", CPUSource: "none"}, Interrupted: true,
		Rows: []Row{NewRow("SET", 1, []Round{round(5)})}}
	var b bytes.Buffer
	if err := r.WriteTable(&b); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"set --target-pid", "interrupted"} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("no %q in\n%s", want, b.String())
		}
	}
	if strings.Contains(b.String(), "ratio") {
		t.Errorf("unexpected ratio without a peer in\n%s", b.String())
	}
}

// The table fits a terminal, even with peers, long commands and long notes.
func TestOutputFitsATerminal(t *testing.T) {
	r := sample()
	r.Peers[0].Name = "troupe-46ddf5e"
	r.Rows = append(r.Rows, row("GETRANGE key:__rand_int__ 0 100000", 64, []Round{round(1.5e6)}, []Round{round(2.5e6)}))
	r.Notes = []string{strings.Repeat("a word and another ", 20)}
	withoutPeers := &Report{Target: r.Target,
		Rows: []Row{NewRow("GETRANGE key:__rand_int__ 0 100000", 64, []Round{round(1.5e6)})}}
	var b bytes.Buffer
	if err := errors.Join(r.WriteTable(&b), withoutPeers.WriteTable(&b)); err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(b.String()) {
		if n := utf8.RuneCountInString(line) - 1; n > 100 {
			t.Errorf("%d columns: %s", n, line)
		}
	}
}

func TestFormatCompact(t *testing.T) {
	for v, want := range map[float64]string{
		0: "-", 7: "7.00", 999: "999", 1000: "1.00k", 70114: "70.1k", 999_600: "1.00M", 1234567: "1.23M",
	} {
		if got := formatCompact(v); got != want {
			t.Errorf("%v: %s", v, got)
		}
	}
}

func TestFormatCount(t *testing.T) {
	for v, want := range map[float64]string{0: "-", 7: "7", 999: "999", 1000: "1,000", 1234567.6: "1,234,568"} {
		if got := formatCount(v); got != want {
			t.Errorf("%v: %s", v, got)
		}
	}
}

// The SVG is well-formed, has the expected number of bars, and escapes markup in names.
func TestChartsAreWellFormedAndEscaped(t *testing.T) {
	r := sample()
	r.Target.Addr = `<script>"&`
	var svg, page bytes.Buffer
	if err := errors.Join(r.WriteSVG(&svg), r.WriteHTML(&page)); err != nil {
		t.Fatal(err)
	}
	rects := 0
	dec := xml.NewDecoder(&svg)
	for {
		token, err := dec.Token()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		if e, ok := token.(xml.StartElement); ok {
			if e.Name.Local == "script" {
				t.Fatal("markup in a name was not escaped")
			}
			if e.Name.Local == "rect" {
				rects++
			}
		}
	}
	// Expect the background, two legend entries, and three pairs of bars per row.
	if want := 3 + len(r.Rows)*3*2; rects != want {
		t.Errorf("%d rectangles, want %d", rects, want)
	}
	for _, want := range []string{"<!DOCTYPE html>", "GET P=16", "EXEC P=1", "&lt;script&gt;", "</svg>", "</html>"} {
		if !strings.Contains(page.String(), want) {
			t.Errorf("no %q in the page", want)
		}
	}
	for _, externalRef := range []string{"href", "src=", "<script"} {
		if strings.Contains(page.String(), externalRef) {
			t.Errorf("the page is not self-contained: %s", externalRef)
		}
	}
}

func TestEmptyChartIsValid(t *testing.T) {
	var b bytes.Buffer
	if err := (&Report{}).WriteHTML(&b); err != nil || !strings.Contains(b.String(), "</svg>") {
		t.Fatalf("WriteHTML returned %v, want a page with a chart:\n%s", err, b.String())
	}
}

// brokenWriter fails every write.
type brokenWriter struct{}

func (brokenWriter) Write([]byte) (int, error) { return 0, io.ErrShortWrite }

func TestWriteErrorsAreReturned(t *testing.T) {
	r := sample()
	for name, write := range map[string]func(io.Writer) error{
		"table": r.WriteTable, "json": r.WriteJSON, "svg": r.WriteSVG, "html": r.WriteHTML,
	} {
		if err := write(brokenWriter{}); !errors.Is(err, io.ErrShortWrite) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
