package report

import (
	"fmt"
	"math"
	"strings"
)

// The measures of a chart over time: latencies above, and below them what was answered
// and what was not.
const (
	watchLeft          = 64 // room for the figures of an axis
	watchRight         = chartWidth - 2*chartMargin
	watchLatencyHeight = 240 // latencies
	watchRateHeight    = 110 // requests a second
	watchPanelGap      = 44
	watchFooterHeight  = 40 // seconds
	// watchTicks is how many seconds are written below, at most.
	watchTicks = 12
	// watchLeast is the shortest latency that is told apart, in milliseconds.
	watchMinLatency = 0.01
)

// plane turns seconds and values into places.
type plotArea struct {
	seconds, low, high float64 // high and low are logarithms where log is
	top, height        float64
	log                bool
}

func (p plotArea) x(second float64) float64 {
	return watchLeft + second/max(p.seconds, 1)*(watchRight-watchLeft)
}

func (p plotArea) y(v float64) float64 {
	if p.log {
		v = max(math.Log10(max(v, watchMinLatency)), p.low)
	}
	return p.top + p.height*(1-(v-p.low)/(p.high-p.low))
}

// watchLayout draws latencies on a scale of powers of ten, as a moment's trouble is a
// thousand times the usual, and errors as bars that nobody overlooks.
func (r *Report) watchLayout() chart {
	w := r.Watch
	c := chart{
		Width: chartWidth, Height: chartHeaderHeight + watchLatencyHeight + watchPanelGap + watchRateHeight + watchFooterHeight,
		Title: "troupe bench: " + r.Target.Addr,
		Subtitle: fmt.Sprintf("%s, %s, %d clients; %s requests, %d errors, %d misses",
			r.Started.UTC().Format("2006-01-02 15:04 UTC"), strings.Join(w.Workloads, " and "), w.Clients,
			formatCount(float64(w.Total.Requests)), w.Total.Errors, w.Total.Misses),
	}
	c.addLegend("target", "median")
	c.addLegend("peer1", "99th percentile")
	c.addLegend("peer0", "slowest")
	c.addLegend("bad", "errors and misses")
	seconds, least, slowest, most := 1.0, 1.0, 1.0, 1.0
	for _, s := range w.Seconds {
		seconds, slowest = max(seconds, s.At), max(slowest, s.MaxMicros/1000)
		most = max(most, float64(s.Requests), float64(s.Errors+s.Misses))
		if s.P50Micros > 0 {
			least = min(least, s.P50Micros/1000)
		}
	}
	latency := plotArea{
		seconds: seconds, low: math.Floor(math.Log10(max(least, watchMinLatency))), high: math.Ceil(math.Log10(slowest)),
		top: chartHeaderHeight, height: watchLatencyHeight, log: true,
	}
	latency.high = max(latency.high, latency.low+1)
	c.Heads = append(c.Heads, label{X: watchLeft, Y: chartHeaderHeight - 12, Text: "latency, ms"})
	for power := latency.low; power <= latency.high; power++ {
		c.addGridLine(latency, math.Pow(10, power), fmt.Sprintf("%g", math.Pow(10, power)))
	}
	c.addCurve(latency, w.Seconds, "peer0", func(s WatchSecond) float64 { return s.MaxMicros / 1000 })
	c.addCurve(latency, w.Seconds, "peer1", func(s WatchSecond) float64 { return s.P99Micros / 1000 })
	c.addCurve(latency, w.Seconds, "target", func(s WatchSecond) float64 { return s.P50Micros / 1000 })
	c.addThroughput(plotArea{seconds: seconds, high: most, top: chartHeaderHeight + watchLatencyHeight + watchPanelGap, height: watchRateHeight}, w.Seconds)
	return c
}

// answers draws the requests of each second, and over them the errors and misses.
func (c *chart) addThroughput(p plotArea, seconds []WatchSecond) {
	c.Heads = append(c.Heads, label{X: watchLeft, Y: p.top - 12, Text: "requests a second"})
	c.addGridLine(p, p.high, formatCompact(p.high))
	c.addGridLine(p, 0, "0")
	c.addCurve(p, seconds, "target", func(s WatchSecond) float64 { return float64(s.Requests) })
	wide := max((watchRight-watchLeft)/max(p.seconds, 1)*0.6, 2)
	for _, s := range seconds {
		if bad := s.Errors + s.Misses; bad > 0 {
			y := min(p.y(float64(bad)), p.top+p.height-3) // one error among thousands is seen too
			c.Bars = append(c.Bars, bar{X: p.x(s.At) - wide, Y: y, Width: wide, Height: p.top + p.height - y, Class: "bad"})
		}
	}
	every := max(math.Ceil(p.seconds/watchTicks), 1)
	for at := 0.0; at <= p.seconds; at += every {
		c.Labels = append(c.Labels, label{X: p.x(at), Y: p.top + p.height + 18, Text: fmt.Sprintf("%g s", at), Class: "soft"})
	}
}

// rule draws a line across at a value, with its figure before it.
func (c *chart) addGridLine(p plotArea, v float64, text string) {
	y := p.y(v)
	c.Lines = append(c.Lines, line{Class: "grid", Points: fmt.Sprintf("%d,%.1f %d,%.1f", watchLeft, y, watchRight, y)})
	c.Labels = append(c.Labels, label{X: watchLeft - 8, Y: y + 4, Text: text, Class: "soft", End: true})
}

// curve leaves out what is left of the last second, if that is little.
func (c *chart) addCurve(p plotArea, seconds []WatchSecond, class string, of func(WatchSecond) float64) {
	var points strings.Builder
	if n := len(seconds); n > 1 && seconds[n-1].At-seconds[n-2].At < 0.5 {
		seconds = seconds[:n-1]
	}
	for _, s := range seconds {
		fmt.Fprintf(&points, "%.1f,%.1f ", p.x(s.At), p.y(of(s)))
	}
	c.Lines = append(c.Lines, line{Class: class, Points: strings.TrimSpace(points.String())})
}
