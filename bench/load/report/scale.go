package report

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/bench/terminal"
)

// Value is a measurement that may be unknown. An unknown value is NaN, so that everything that is computed from it is
// unknown too. It is null in JSON and a dash in tables.
type Value float64

// Unknown returns the Value of something that could not be measured.
func Unknown() Value { return Value(math.NaN()) }

// Known reports whether v was measured.
func (v Value) Known() bool { return !math.IsNaN(float64(v)) }

// MarshalJSON implements json.Marshaler.
func (v Value) MarshalJSON() ([]byte, error) {
	if !v.Known() {
		return []byte("null"), nil
	}
	return json.Marshal(float64(v))
}

// UnmarshalJSON implements json.Unmarshaler.
func (v *Value) UnmarshalJSON(text []byte) error {
	*v = Unknown() // Decoding null leaves a number unchanged.
	return json.Unmarshal(text, (*float64)(v))
}

// String formats v with about three significant digits and at most two decimals.
func (v Value) String() string {
	switch {
	case !v.Known():
		return unknown
	case v == 0:
		return "0"
	}
	return formatSignificant(float64(v))
}

// Scale holds the results of the command bench/scale.
type Scale struct {
	Format   int       `json:"format"`
	Started  time.Time `json:"started"`
	Machine  Machine   `json:"machine"`
	Settings any       `json:"settings"`
	// Incomplete is set if the run was interrupted or failed. The report then has only the finished measurements.
	Incomplete bool     `json:"incomplete,omitempty"`
	Builds     []*Build `json:"builds"`
	Notes      []string `json:"notes,omitempty"`
}

// Build holds the results of one Troupe binary.
type Build struct {
	Name     string     `json:"name"`
	Version  string     `json:"version"`
	Clusters []*Cluster `json:"clusters"` // in ascending order of size
}

// Cluster holds the results of one cluster. Traffic is always that between its nodes.
type Cluster struct {
	Nodes  int `json:"nodes"`
	Shards int `json:"shards"`
	// FormSeconds is the time from starting the nodes until the cluster had settled.
	FormSeconds Value         `json:"form_seconds"`
	Idle        IdleCost      `json:"idle"`
	Commands    []CommandCost `json:"commands,omitempty"`
	Join        *ChangeCost   `json:"join,omitempty"`
	Failure     *FailureCost  `json:"failure,omitempty"`
}

// IdleCost is the cost of one node in an empty cluster without clients.
type IdleCost struct {
	CPUMillis       Value `json:"cpu_ms_per_second"` // of the median node
	LeaderCPUMillis Value `json:"leader_cpu_ms_per_second"`
	Packets         Value `json:"packets_per_second"` // sent by the average node
	Bytes           Value `json:"bytes_per_second"`   // sent by the average node
	RSSBytes        Value `json:"rss_bytes"`          // of the median node
}

// Load identifies a workload and the way in which clients send it.
type Load struct {
	Workload   string `json:"workload"`
	Pipeline   int    `json:"pipeline"`
	OneGateway bool   `json:"one_gateway"` // all clients connect to one node, instead of spreading over all
}

// name returns the load's name without its gateways.
func (l Load) name() string {
	if l.Pipeline == 1 {
		return l.Workload
	}
	return fmt.Sprintf("%s P=%d", l.Workload, l.Pipeline)
}

// String returns a name such as "GET P=16, one gateway".
func (l Load) String() string {
	if l.OneGateway {
		return l.name() + ", one gateway"
	}
	return l.name() + ", all gateways"
}

// CommandCost holds the rounds of one load.
type CommandCost struct {
	Load
	Rounds []CommandRound `json:"rounds"`
	Median CommandRound   `json:"median"` // the median of each field, computed independently
}

// CommandRound is the cost of a command in one round, summed over all nodes and without their idle cost.
type CommandRound struct {
	OpsPerSecond Value `json:"ops_per_second"`
	CPUMicros    Value `json:"cpu_us_per_command"`
	Packets      Value `json:"packets_per_command"`
	Bytes        Value `json:"bytes_per_command"`
}

// NewCommandCost returns the cost of a load with the medians of the known values in its rounds.
func NewCommandCost(l Load, rounds []CommandRound) CommandCost {
	median := func(field func(CommandRound) Value) Value {
		var all []float64
		for _, r := range rounds {
			if v := field(r); v.Known() {
				all = append(all, float64(v))
			}
		}
		if len(all) == 0 {
			return Unknown()
		}
		return Value(Median(all))
	}
	return CommandCost{Load: l, Rounds: rounds, Median: CommandRound{
		OpsPerSecond: median(func(r CommandRound) Value { return r.OpsPerSecond }),
		CPUMicros:    median(func(r CommandRound) Value { return r.CPUMicros }),
		Packets:      median(func(r CommandRound) Value { return r.Packets }),
		Bytes:        median(func(r CommandRound) Value { return r.Bytes }),
	}}
}

// ChangeCost is the cost of adding or losing a node.
type ChangeCost struct {
	// SettleSeconds is the time until all shards were balanced and fully replicated again.
	SettleSeconds Value `json:"settle_seconds"`
	// SentBytes is the traffic in that time, without idle traffic.
	SentBytes Value `json:"sent_bytes"`
	// NodeBytes is the size of the keys and values for which the average node is the primary, in the cluster that
	// includes the added or lost node.
	NodeBytes Value `json:"node_bytes"`
	// LostKeys is the number of keys that were missing or had a wrong value afterwards.
	LostKeys int `json:"lost_keys"`
}

// FailureCost is the cost of losing a node.
type FailureCost struct {
	ChangeCost
	// ServeSeconds is the time until every shard had acknowledged a write.
	ServeSeconds Value `json:"serve_seconds"`
}

// Operation is one result of the subcommand operations of bench/scale.
type Operation struct {
	Seconds            float64 `json:"seconds"`
	LongestWaitSeconds float64 `json:"longest_wait_seconds,omitempty"` // of a write; 0 if no client was writing
}

// section is a group of metrics, which is one table in the text and one group of panels in the chart.
type section struct {
	title   string
	metrics []metric
}

// metric is one row of a table and one curve of the chart.
type metric struct {
	name   string
	panel  string // the title of the panel that shows the curve, or "" if the chart omits it
	dashed bool
	count  bool // the values are whole numbers
	value  func(*Cluster) Value
}

// plotted returns a metric that has a panel of its own.
func plotted(name string, value func(*Cluster) Value) metric {
	return metric{name: name, panel: name, value: value}
}

// sections returns the metrics for which any cluster has a value.
func (s *Scale) sections() []section {
	all := []section{
		{"Cluster", []metric{
			{name: "shards", count: true, value: func(c *Cluster) Value { return Value(c.Shards) }},
			{name: "time to form, s", value: func(c *Cluster) Value { return c.FormSeconds }},
		}},
		{"Idle cost of a node", []metric{
			plotted("CPU, ms/s", func(c *Cluster) Value { return c.Idle.CPUMillis }),
			plotted("CPU of the leader, ms/s", func(c *Cluster) Value { return c.Idle.LeaderCPUMillis }),
			plotted("packets sent per second", func(c *Cluster) Value { return c.Idle.Packets }),
			plotted("bytes sent, kB/s", func(c *Cluster) Value { return c.Idle.Bytes / 1e3 }),
			plotted("RSS, MiB", func(c *Cluster) Value { return c.Idle.RSSBytes / (1 << 20) }),
		}},
		{"CPU per command, µs", s.commandMetrics(func(r CommandRound) Value { return r.CPUMicros })},
		{"Packets per command", s.commandMetrics(func(r CommandRound) Value { return r.Packets })},
		{"Join and failure", slices.Concat(
			changeMetrics("join", func(c *Cluster) *ChangeCost { return c.Join }),
			[]metric{plotted("failure: served again, s", func(c *Cluster) Value {
				if c.Failure == nil {
					return Unknown()
				}
				return c.Failure.ServeSeconds
			})},
			changeMetrics("failure", func(c *Cluster) *ChangeCost {
				if c.Failure == nil {
					return nil
				}
				return &c.Failure.ChangeCost
			}))},
	}
	for i := range all {
		all[i].metrics = slices.DeleteFunc(all[i].metrics, func(m metric) bool {
			return !slices.ContainsFunc(s.clusters(), func(c *Cluster) bool { return m.value(c).Known() })
		})
	}
	return slices.DeleteFunc(all, func(sec section) bool { return len(sec.metrics) == 0 })
}

// clusters returns the clusters of all builds.
func (s *Scale) clusters() (all []*Cluster) {
	for _, b := range s.Builds {
		all = append(all, b.Clusters...)
	}
	return all
}

// commandMetrics returns one metric for each load. Loads that differ only in their gateways share a panel.
func (s *Scale) commandMetrics(field func(CommandRound) Value) (metrics []metric) {
	var loads []Load
	for _, c := range s.clusters() {
		for _, cost := range c.Commands {
			if !slices.Contains(loads, cost.Load) {
				loads = append(loads, cost.Load)
			}
		}
	}
	for _, l := range loads {
		value := func(c *Cluster) Value {
			if i := slices.IndexFunc(c.Commands, func(cost CommandCost) bool { return cost.Load == l }); i >= 0 {
				return field(c.Commands[i].Median)
			}
			return Unknown()
		}
		metrics = append(metrics, metric{name: l.String(), panel: l.name(), dashed: l.OneGateway, value: value})
	}
	return metrics
}

// changeMetrics returns the metrics of a join or a failure. cost returns nil if a cluster did not have that event.
func changeMetrics(event string, cost func(*Cluster) *ChangeCost) []metric {
	of := func(field func(*ChangeCost) Value) func(*Cluster) Value {
		return func(c *Cluster) Value {
			if cost(c) == nil {
				return Unknown()
			}
			return field(cost(c))
		}
	}
	return []metric{
		plotted(event+": settled, s", of(func(c *ChangeCost) Value { return c.SettleSeconds })),
		plotted(event+": sent / node's data", of(func(c *ChangeCost) Value { return c.SentBytes / c.NodeBytes })),
		{name: event + ": keys lost", count: true, value: of(func(c *ChangeCost) Value { return Value(c.LostKeys) })},
	}
}

// scaleLegend explains the tables.
const scaleLegend = "Columns are numbers of nodes, and P is the pipeline depth. The cost of a command is summed over " +
	"all nodes, without their idle cost. Packets and bytes are the TCP traffic between nodes, without gossip."

// WriteTable writes the report as aligned text, with one table for each build and one column for each cluster size.
func (s *Scale) WriteTable(w io.Writer) error {
	var b strings.Builder
	sections := s.sections()
	for _, build := range s.Builds {
		if len(build.Clusters) > 0 {
			fmt.Fprintf(&b, "%s, %s\n\n%s\n", build.label(), s.Machine, align(build.cells(sections)))
		}
	}
	b.WriteString(terminal.Wrap(scaleLegend, tableWidth, "") + "\n")
	if s.Incomplete {
		b.WriteString("incomplete: only finished measurements are shown\n")
	}
	for _, n := range s.Notes {
		b.WriteString(terminal.Wrap("note: "+n, tableWidth, "  ") + "\n")
	}
	if _, err := io.WriteString(w, b.String()); err != nil {
		return fmt.Errorf("writing the table: %w", err)
	}
	return nil
}

// String returns a description such as "linux/amd64 with 2 CPUs".
func (m Machine) String() string { return fmt.Sprintf("%s/%s with %d CPUs", m.OS, m.Arch, m.CPUs) }

func (b *Build) label() string {
	if strings.HasPrefix(b.Version, b.Name+" ") {
		return b.Version
	}
	return b.Name + " (" + b.Version + ")"
}

// cells returns the build's table, in which an empty row separates the sections.
func (b *Build) cells(sections []section) (cells [][]string) {
	addRow := func(name string, cell func(*Cluster) string) {
		row := []string{name}
		for _, c := range b.Clusters {
			row = append(row, cell(c))
		}
		cells = append(cells, row)
	}
	for i, sec := range sections {
		if i > 0 {
			cells = append(cells, nil)
		}
		addRow(sec.title, func(c *Cluster) string { return strconv.Itoa(c.Nodes) })
		for _, m := range sec.metrics {
			addRow("  "+m.name, func(c *Cluster) string {
				if v := m.value(c); m.count && v.Known() {
					return strconv.Itoa(int(v))
				}
				return m.value(c).String()
			})
		}
	}
	return cells
}

// WriteJSON writes the report as indented JSON.
func (s *Scale) WriteJSON(w io.Writer) error { return writeJSON(w, s) }
