package robustness

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/troupedb/troupe/bench/load/report"
	"github.com/troupedb/troupe/gateway/node/diagnostics"
)

const (
	soakSampleInterval = 10 * time.Second
	mebibyte           = 1 << 20
)

// A usage is what one node uses at one time. Sizes are in MiB.
type usage struct {
	at                                      time.Duration
	resident, used, goroutines, files, disk float64
}

// soakResources lists what must level off. A level summarizes the samples of the last third of a half of the test.
var soakResources = []struct {
	name      string
	of        func(usage) float64
	level     func([]float64) float64
	maxGrowth float64 // as a share of the level in the first half
}{
	{"Resident memory, MiB", func(u usage) float64 { return u.resident }, medianOf, 0.1},
	{"used_memory, MiB", func(u usage) float64 { return u.used }, medianOf, 0.1},
	{"Goroutines", func(u usage) float64 { return u.goroutines }, medianOf, 0.1},
	{"Open files", func(u usage) float64 { return u.files }, medianOf, 0.1},
	// The journal grows until a checkpoint truncates it, so the peaks are compared. A fault can postpone a checkpoint.
	{"Data directory, MiB", func(u usage) float64 { return u.disk }, slices.Max[[]float64], 0.5},
}

func medianOf(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

// A soakMonitor samples the resources of a soak. Its samples may be read only after stop has returned.
type soakMonitor struct {
	*soak
	stop         func()
	usages       [][]usage // by node
	archiveSizes []report.Point
	rates        []report.Point // commands per second
}

// startSoakMonitor starts sampling. The chart is drawn when the test ends, even if it has failed.
func startSoakMonitor(s *soak, load *soakLoad) *soakMonitor {
	m := &soakMonitor{soak: s, usages: make([][]usage, len(s.nodes))}
	ctx, cancel := context.WithCancel(s.t.Context())
	var samplers sync.WaitGroup
	for i, n := range s.nodes {
		samplers.Go(func() {
			for range ticks(ctx, soakSampleInterval) {
				if u, err := m.measure(n); err == nil { // A node that is down has no sample.
					m.usages[i] = append(m.usages[i], u)
				}
			}
		})
	}
	samplers.Go(func() {
		var last report.Point
		for range ticks(ctx, 3*soakSampleInterval) {
			now := report.Point{At: time.Since(s.began), Value: float64(load.commands.Load())}
			rate := (now.Value - last.Value) / (now.At - last.At).Seconds()
			m.rates, last = append(m.rates, report.Point{At: now.At, Value: rate}), now
			m.archiveSizes = append(m.archiveSizes, report.Point{At: now.At, Value: mebibytesIn(s.archive)})
		}
	})
	m.stop = func() {
		cancel()
		samplers.Wait()
	}
	s.t.Cleanup(m.draw)
	return m
}

func (m *soakMonitor) measure(n *node) (usage, error) {
	files, err := n.diagnosticFiles()
	if err != nil {
		return usage{}, err
	}
	var problems []error
	number := func(file, prefix string) (v float64) {
		_, rest, _ := strings.Cut(string(files[file].Content), prefix)
		_, err := fmt.Sscan(rest, &v)
		problems = append(problems, err)
		return v
	}
	open, err := os.ReadDir(fmt.Sprintf("/proc/%.0f/fd", number("info.txt", "\nprocess_id:")))
	u := usage{
		at:         time.Since(m.began),
		resident:   number("info.txt", "\nused_memory_rss:") / mebibyte,
		used:       number("info.txt", "\nused_memory:") / mebibyte,
		goroutines: number("goroutines.txt", "goroutine profile: total"),
		files:      float64(len(open)),
		disk:       mebibytesIn(n.dir),
	}
	return u, errors.Join(append(problems, err)...)
}

// diagnosticFiles returns the files that `troupe diagnose` collects from the node, without a CPU profile.
func (n *node) diagnosticFiles() (files diagnostics.Report, err error) {
	st, err := n.status()
	if err != nil {
		return nil, err
	}
	v, err := n.do("TROUPE", "DIAGNOSE", strconv.Itoa(int(st.Self)), "0")
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(v.Text, &files)
	return files, err
}

// mebibytesIn returns the size of the files below dir. It ignores errors, because the nodes delete files meanwhile.
func mebibytesIn(dir string) (size float64) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			size += float64(info.Size()) / mebibyte
		}
		return nil
	})
	return size
}

// saveProfiles saves the diagnostic files of the nodes. `go tool pprof -base` shows what has grown between two heap
// profiles.
func (m *soakMonitor) saveProfiles(when string) {
	for _, n := range m.longRunning() {
		files, err := n.diagnosticFiles()
		if err != nil {
			m.t.Error(err)
		}
		for name, file := range files {
			m.save(n.name+"-"+when+"-"+name, file.Content)
		}
	}
}

// checkGrowth compares the levels of node i in the two halves, which ended at the given times. The archive is not
// checked, because it grows until backup-retention has passed, which is at least an hour.
func (m *soakMonitor) checkGrowth(i int, halfway, end time.Duration) {
	name := m.nodes[i].name
	for _, r := range soakResources {
		levelAt := func(until time.Duration) float64 {
			var values []float64
			for _, u := range m.usages[i] {
				if until-halfway/3 < u.at && u.at <= until {
					values = append(values, r.of(u))
				}
			}
			if len(values) == 0 {
				m.t.Fatalf("%s has no samples before %v", name, until)
			}
			return r.level(values)
		}
		first, second := levelAt(halfway), levelAt(end)
		growth := second/first - 1
		m.t.Logf("%s: %s: %.1f halfway and %.1f at the end (%+.1f %%)", name, r.name, first, second, 100*growth)
		if growth > r.maxGrowth {
			m.t.Errorf("%s: %s: the growth exceeds %.0f %%", name, r.name, 100*r.maxGrowth)
		}
	}
}

func (m *soakMonitor) draw() {
	m.stop()
	if len(m.rates) == 0 {
		return
	}
	chart := report.Timeline{
		Title:    "Soak test",
		Subtitle: "A job queue, a cache, searches and short-lived connections on three nodes with disks and backups",
		Duration: m.rates[len(m.rates)-1].At,
		Curves:   []string{"n1, without faults", "n2, never restarted", "n3", "the cluster"},
		Events:   m.events,
	}
	for _, r := range soakResources {
		panel := report.TimelinePanel{Title: r.name, Curves: make([][]report.Point, len(m.usages))}
		for i, usages := range m.usages {
			for _, u := range usages {
				panel.Curves[i] = append(panel.Curves[i], report.Point{At: u.at, Value: r.of(u)})
				chart.Duration = max(chart.Duration, u.at)
			}
		}
		chart.Panels = append(chart.Panels, panel)
	}
	chart.Panels = append(chart.Panels,
		report.TimelinePanel{Title: "Archive of the last hour, MiB", Curves: [][]report.Point{3: m.archiveSizes}},
		report.TimelinePanel{Title: "Commands per second", Curves: [][]report.Point{3: m.rates}})
	var svg bytes.Buffer
	if err := chart.WriteSVG(&svg); err != nil {
		m.t.Error(err)
	}
	m.save("soak.svg", svg.Bytes())
}
