package report

import (
	"encoding/json"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"time"
)

// FormatVersion is incremented when a field of Report changes its meaning.
const FormatVersion = 2

// Report holds the results of a whole run.
type Report struct {
	Format      int       `json:"format"`
	Started     time.Time `json:"started"`
	Machine     Machine   `json:"machine"`
	Settings    any       `json:"settings"` // the configuration of the run, without the password
	Interrupted bool      `json:"interrupted,omitempty"`
	Target      Server    `json:"target"`
	Peers       []Server  `json:"peers,omitempty"`
	Rows        []Row     `json:"rows"`
	Memory      []Memory  `json:"memory,omitempty"`
	Watch       *Watch    `json:"watch,omitempty"`
	Notes       []string  `json:"notes,omitempty"`
}

// Machine describes the machine that generated the load.
type Machine struct {
	OS   string `json:"os"`
	Arch string `json:"arch"`
	CPUs int    `json:"cpus"`
	Go   string `json:"go"`
}

// ThisMachine describes the machine that this process runs on.
func ThisMachine() Machine {
	return Machine{OS: runtime.GOOS, Arch: runtime.GOARCH, CPUs: runtime.NumCPU(), Go: runtime.Version()}
}

// Server describes one side of the comparison, which is a server or a cluster.
type Server struct {
	Name      string `json:"name"` // "target", or the peer's name in the table
	Addr      string `json:"addr"` // comma-separated addresses that receive load
	Version   string `json:"version"`
	PIDs      []int  `json:"pids,omitempty"` // processes whose CPU and memory are summed
	CPUSource string `json:"cpu_source"`     // kernel, info or none
	SlotAware bool   `json:"slot_aware,omitempty"`
	Replicas  int    `json:"replicas,omitempty"` // per primary; known only for a cluster that the run started
	TLS       string `json:"tls,omitempty"`      // "between servers" or "on all links"
	// RoundTripMicros is the median latency of PING without load.
	RoundTripMicros float64 `json:"round_trip_us,omitempty"`
}

// label returns the server's name, followed by its version unless the name already contains the version.
func (s Server) label() string {
	if strings.Contains(s.Name, s.Version) {
		return s.Name
	}
	return s.Name + " " + s.Version
}

// Round holds the measurements of one round on one side.
type Round struct {
	Requests     int64   `json:"requests"`
	Seconds      float64 `json:"seconds"`
	OpsPerSecond float64 `json:"ops_per_second"`
	CPUMicros    float64 `json:"cpu_us_per_command"` // the server's user+system time; 0 if unknown
	P50Micros    float64 `json:"p50_us"`
	P99Micros    float64 `json:"p99_us"`
	P999Micros   float64 `json:"p999_us"`
	MaxMicros    float64 `json:"max_us"`
	RSSBytes     float64 `json:"rss_bytes"` // at the end of the round; 0 if unknown
	DriverCores  float64 `json:"driver_cores,omitempty"`
}

// Side holds the results of the target or of one peer in one row.
type Side struct {
	Rounds []Round `json:"rounds"`
	Median Round   `json:"median"`           // the median of each field, computed independently
	Search *Search `json:"search,omitempty"` // only for a search workload
}

// Search describes the results of a search workload. A value that does not apply is 0.
type Search struct {
	Matches float64 `json:"matches,omitempty"` // the mean for a query
	Recall  float64 `json:"recall,omitempty"`  // the share of the nearest vectors that were found
}

// Row holds the results of one workload at one pipeline depth. A request counts as one command, even if it is an MSET
// of ten keys or a whole transaction.
type Row struct {
	Workload string     `json:"workload"`
	Pipeline int        `json:"pipeline"`
	Target   Side       `json:"target"`
	Peers    []PeerSide `json:"peers,omitempty"`
	// HotKeys marks a hot-key workload. Its final state was correct on every side.
	HotKeys bool `json:"hot_keys,omitempty"`
}

// PeerSide holds a peer's results in one row, along with the target-to-peer ratios.
type PeerSide struct {
	Name string `json:"name"`
	Side
	Ratios Ratios `json:"ratios"`
}

// Ratios holds the target's medians divided by the peer's. A ratio is 0 if either value is unknown.
type Ratios struct {
	OpsPerSecond float64 `json:"ops_per_second"`
	CPU          float64 `json:"cpu_us_per_command"`
	P50          float64 `json:"p50"`
	P99          float64 `json:"p99"`
	P999         float64 `json:"p999"`
	RSS          float64 `json:"rss"`
}

// Memory is one memory measurement: the cost of Count keys or connections.
type Memory struct {
	Kind   string          `json:"kind"` // fill, idle, or text or vector for an index
	Count  int             `json:"count"`
	Target Footprint       `json:"target"`
	Peers  []PeerFootprint `json:"peers,omitempty"`
}

// PeerFootprint holds a peer's memory measurement, along with the target-to-peer ratios.
type PeerFootprint struct {
	Name string `json:"name"`
	Footprint
	Ratios MemoryRatios `json:"ratios"`
}

// Footprint holds the memory measurement of one side.
type Footprint struct {
	BeforeBytes float64 `json:"rss_before_bytes"`
	AfterBytes  float64 `json:"rss_after_bytes"` // after settling
	PeakBytes   float64 `json:"rss_peak_bytes"`  // since the server started; 0 if unknown
	EachBytes   float64 `json:"bytes_each"`      // (after-before)/count
	CPUShare    float64 `json:"cpu_share"`       // fraction of one core used during the measurement
	MaxMicros   float64 `json:"max_us"`          // the slowest request of a fill
}

// MemoryRatios holds the target's memory usage divided by the peer's.
type MemoryRatios struct {
	RSS  float64 `json:"rss"`
	Each float64 `json:"bytes_each"`
}

// Add adds a peer's rounds to the row and computes their medians and the target-to-peer ratios.
func (r *Row) Add(peer string, rounds []Round) {
	side := Side{Rounds: rounds, Median: medianRound(rounds)}
	t, p := r.Target.Median, side.Median
	r.Peers = append(r.Peers, PeerSide{Name: peer, Side: side, Ratios: Ratios{
		OpsPerSecond: ratio(t.OpsPerSecond, p.OpsPerSecond),
		CPU:          ratio(t.CPUMicros, p.CPUMicros),
		P50:          ratio(t.P50Micros, p.P50Micros),
		P99:          ratio(t.P99Micros, p.P99Micros),
		P999:         ratio(t.P999Micros, p.P999Micros),
		RSS:          ratio(t.RSSBytes, p.RSSBytes),
	}})
}

// NewRow returns a row with the target's rounds and their medians.
func NewRow(workload string, pipeline int, target []Round) Row {
	return Row{Workload: workload, Pipeline: pipeline,
		Target: Side{Rounds: target, Median: medianRound(target)}}
}

// NewMemory returns a measurement with the target's footprint and its cost per key or connection.
func NewMemory(kind string, count int, target Footprint) Memory {
	return Memory{Kind: kind, Count: count, Target: target.withUnitCost(count)}
}

// Add adds a peer's footprint and computes the target-to-peer ratios.
func (m *Memory) Add(peer string, f Footprint) {
	f = f.withUnitCost(m.Count)
	m.Peers = append(m.Peers, PeerFootprint{Name: peer, Footprint: f, Ratios: MemoryRatios{
		RSS:  ratio(m.Target.AfterBytes, f.AfterBytes),
		Each: ratio(m.Target.EachBytes, f.EachBytes),
	}})
}

func (f Footprint) withUnitCost(count int) Footprint {
	if f.AfterBytes > 0 && count > 0 {
		f.EachBytes = (f.AfterBytes - f.BeforeBytes) / float64(count)
	}
	return f
}

func medianRound(rounds []Round) Round {
	median := func(field func(Round) float64) float64 {
		all := make([]float64, len(rounds))
		for i, r := range rounds {
			all[i] = field(r)
		}
		return Median(all)
	}
	return Round{
		Requests:     int64(median(func(r Round) float64 { return float64(r.Requests) })),
		Seconds:      median(func(r Round) float64 { return r.Seconds }),
		OpsPerSecond: median(func(r Round) float64 { return r.OpsPerSecond }),
		CPUMicros:    median(func(r Round) float64 { return r.CPUMicros }),
		P50Micros:    median(func(r Round) float64 { return r.P50Micros }),
		P99Micros:    median(func(r Round) float64 { return r.P99Micros }),
		P999Micros:   median(func(r Round) float64 { return r.P999Micros }),
		MaxMicros:    median(func(r Round) float64 { return r.MaxMicros }),
		RSSBytes:     median(func(r Round) float64 { return r.RSSBytes }),
		DriverCores:  median(func(r Round) float64 { return r.DriverCores }),
	}
}

// Median returns the middle value, or the mean of the middle two. It returns 0 for an empty slice.
func Median(values []float64) float64 {
	if len(values) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(values))
	mid := len(sorted) / 2
	if len(sorted)%2 == 1 {
		return sorted[mid]
	}
	return (sorted[mid-1] + sorted[mid]) / 2
}

// ratio returns a/b, or 0 if either was not measured.
func ratio(a, b float64) float64 {
	if a <= 0 || b <= 0 {
		return 0
	}
	return a / b
}

// WriteJSON writes the report as indented JSON.
func (r *Report) WriteJSON(w io.Writer) error { return writeJSON(w, r) }

func writeJSON(w io.Writer, r Document) error {
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	if err := enc.Encode(r); err != nil {
		return fmt.Errorf("writing the JSON report: %w", err)
	}
	return nil
}
