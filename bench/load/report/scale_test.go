package report

import (
	"encoding/json"
	"encoding/xml"
	"io"
	"strings"
	"testing"
)

// sampleScale returns the report of a run that was interrupted while it measured its second cluster.
func sampleScale() *Scale {
	idle := IdleCost{CPUMillis: 12.34, LeaderCPUMillis: 30, Packets: 100, Bytes: 9000, RSSBytes: 32 << 20}
	change := ChangeCost{SettleSeconds: 3.5, SentBytes: 28e6, NodeBytes: 10e6}
	return &Scale{
		Machine: Machine{OS: "linux", Arch: "amd64", CPUs: 2}, Incomplete: true,
		Builds: []*Build{{Name: "troupe", Version: "troupe 1.0", Clusters: []*Cluster{
			{
				Nodes: 3, Shards: 16, FormSeconds: 4, Idle: idle,
				Commands: []CommandCost{
					NewCommandCost(Load{"GET", 16, true},
						[]CommandRound{{CPUMicros: 9}, {CPUMicros: 2}, {CPUMicros: 1}}),
					NewCommandCost(Load{"GET", 16, false}, []CommandRound{{CPUMicros: 150, Packets: 0.25}}),
				},
				Join: &change, Failure: &FailureCost{ChangeCost: change, ServeSeconds: 0.4},
			},
			{Nodes: 24, Shards: 96, FormSeconds: 10, Idle: idle},
		}}},
	}
}

func render(t *testing.T, write func(io.Writer) error) string {
	t.Helper()
	var b strings.Builder
	if err := write(&b); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestScaleTable(t *testing.T) {
	const want = `troupe 1.0, linux/amd64 with 2 CPUs

Cluster                           3    24
  shards                         16    96
  time to form, s              4.00  10.0

Idle cost of a node               3    24
  CPU, ms/s                    12.3  12.3
  CPU of the leader, ms/s      30.0  30.0
  packets sent per second       100   100
  bytes sent, kB/s             9.00  9.00
  RSS, MiB                     32.0  32.0

CPU per command, µs               3    24
  GET P=16, one gateway        2.00     -
  GET P=16, all gateways        150     -

Packets per command               3    24
  GET P=16, one gateway           0     -
  GET P=16, all gateways       0.25     -

Join and failure                  3    24
  join: settled, s             3.50     -
  join: sent / node's data     2.80     -
  join: keys lost                 0     -
  failure: served again, s     0.40     -
  failure: settled, s          3.50     -
  failure: sent / node's data  2.80     -
  failure: keys lost              0     -

`
	got := render(t, sampleScale().WriteTable)
	if !strings.HasPrefix(got, want) || !strings.Contains(got, "incomplete") {
		t.Errorf("got\n%s\nwant an incomplete report that starts with\n%s", got, want)
	}
}

// A system that cannot count traffic must not show it as zero in any format.
func TestScaleOmitsUnknownTraffic(t *testing.T) {
	s := sampleScale()
	c := s.Builds[0].Clusters[0]
	s.Builds[0].Clusters = []*Cluster{c}
	c.Idle.Packets, c.Idle.Bytes, c.Join.SentBytes, c.Failure = Unknown(), Unknown(), Unknown(), nil
	c.Commands = []CommandCost{
		NewCommandCost(Load{"SET", 1, false}, []CommandRound{{CPUMicros: 1, Packets: Unknown()}}),
	}
	for _, text := range []string{render(t, s.WriteTable), render(t, s.WriteSVG)} {
		for _, absent := range []string{"Packets per command", "packets sent", "bytes sent", "sent /", "NaN"} {
			if strings.Contains(text, absent) {
				t.Errorf("%q is in\n%s", absent, text)
			}
		}
	}
	if text := render(t, s.WriteJSON); !json.Valid([]byte(text)) ||
		!strings.Contains(text, `"packets_per_command": null`) {
		t.Errorf("unknown values are not null in\n%s", text)
	}
}

func TestScaleChartShowsEveryBuild(t *testing.T) {
	s := sampleScale()
	s.Builds = append(s.Builds, &Build{Name: "<old>", Version: "troupe 0.9", Clusters: s.Builds[0].Clusters[:1]})
	svg := render(t, s.WriteSVG)
	if err := xml.Unmarshal([]byte(svg), new(struct{})); err != nil {
		t.Fatalf("the chart is not well-formed: %v", err)
	}
	for text, want := range map[string]int{
		">GET P=16<":                      2, // The gateways share a panel, for CPU and for packets.
		`<polyline class="target dashed"`: 2,
		`<polyline class="peer1 dashed"`:  2,
		"&lt;old&gt; (troupe 0.9)":        1,
		"NaN":                             0,
	} {
		if got := strings.Count(svg, text); got != want {
			t.Errorf("the chart contains %q %d times, want %d", text, got, want)
		}
	}
}
