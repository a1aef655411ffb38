package report

import (
	"fmt"
	"math"
	"strings"
)

// Dimensions of the time-series chart, which shows latency above throughput and errors.
const (
	watchLeft          = 64 // space for the axis labels
	watchRight         = chartWidth - 2*chartMargin
	watchLatencyHeight = 240
	watchRateHeight    = 110
	watchPanelGap      = 44
	watchFooterHeight  = 40 // space for the time axis
	// watchTicks is the maximum number of labeled intervals on the time axis.
	watchTicks = 12
	// watchMinLatency is the lowest latency that the chart distinguishes, in milliseconds.
	watchMinLatency = 0.01
)

// plotArea maps times and values to chart coordinates.
type plotArea struct {
	seconds, low, high float64 // low and high are logarithms if log is set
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

// watchLayout lays out the time-series chart. Latency uses a logarithmic scale, because a spike can be a thousand times
// the normal value. Errors are drawn as bars so that they stand out.
func (r *Report) watchLayout() chart {
	w := r.Watch
	c := chart{
		Width:  chartWidth,
		Height: chartHeaderHeight + watchLatencyHeight + watchPanelGap + watchRateHeight + watchFooterHeight,
		Title:  "troupe bench: " + r.Target.Addr,
		Subtitle: fmt.Sprintf("%s, %s, %d clients; %s requests, %d errors, %d misses",
			r.Started.UTC().Format("2006-01-02 15:04 UTC"), strings.Join(w.Workloads, " and "), w.Clients,
			formatCount(float64(w.Total.Requests)), w.Total.Errors, w.Total.Misses),
	}
	c.addLegend("target", "median")
	c.addLegend("peer1", "p99")
	c.addLegend("peer0", "slowest")
	c.addLegend("bad", "errors and misses")
	seconds, fastest, slowest, maxCount := 1.0, 1.0, 1.0, 1.0
	for _, s := range w.Seconds {
		seconds, slowest = max(seconds, s.At), max(slowest, s.MaxMicros/1000)
		maxCount = max(maxCount, float64(s.Requests), float64(s.Errors+s.Misses))
		if s.P50Micros > 0 {
			fastest = min(fastest, s.P50Micros/1000)
		}
	}
	latency := plotArea{
		seconds: seconds, low: math.Floor(math.Log10(max(fastest, watchMinLatency))),
		high: math.Ceil(math.Log10(slowest)),
		top:  chartHeaderHeight, height: watchLatencyHeight, log: true,
	}
	latency.high = max(latency.high, latency.low+1)
	c.Heads = append(c.Heads, label{X: watchLeft, Y: chartHeaderHeight - 12, Text: "latency, ms"})
	for power := latency.low; power <= latency.high; power++ {
		c.addGridLine(latency, math.Pow(10, power), fmt.Sprintf("%g", math.Pow(10, power)))
	}
	c.addCurve(latency, w.Seconds, "peer0", func(s WatchSecond) float64 { return s.MaxMicros / 1000 })
	c.addCurve(latency, w.Seconds, "peer1", func(s WatchSecond) float64 { return s.P99Micros / 1000 })
	c.addCurve(latency, w.Seconds, "target", func(s WatchSecond) float64 { return s.P50Micros / 1000 })
	c.addThroughput(
		plotArea{seconds: seconds, high: maxCount, top: chartHeaderHeight + watchLatencyHeight + watchPanelGap,
			height: watchRateHeight}, w.Seconds)
	return c
}

// addThroughput draws the requests per second, overlaid with errors and misses.
func (c *chart) addThroughput(p plotArea, seconds []WatchSecond) {
	c.Heads = append(c.Heads, label{X: watchLeft, Y: p.top - 12, Text: "requests per second"})
	c.addGridLine(p, p.high, formatCompact(p.high))
	c.addGridLine(p, 0, "0")
	c.addCurve(p, seconds, "target", func(s WatchSecond) float64 { return float64(s.Requests) })
	barWidth := max((watchRight-watchLeft)/max(p.seconds, 1)*0.6, 2)
	for _, s := range seconds {
		if bad := s.Errors + s.Misses; bad > 0 {
			y := min(p.y(float64(bad)), p.top+p.height-3) // minimum bar height, so that a single error is visible
			c.Bars = append(c.Bars,
				bar{X: p.x(s.At) - barWidth, Y: y, Width: barWidth, Height: p.top + p.height - y, Class: "bad"})
		}
	}
	tickStep := max(math.Ceil(p.seconds/watchTicks), 1)
	for at := 0.0; at <= p.seconds; at += tickStep {
		c.Labels = append(c.Labels,
			label{X: p.x(at), Y: p.top + p.height + 18, Text: fmt.Sprintf("%g s", at), Class: "soft"})
	}
}

// addGridLine draws a labeled horizontal line at a value.
func (c *chart) addGridLine(p plotArea, v float64, text string) {
	y := p.y(v)
	c.Lines = append(c.Lines, line{Class: "grid", Points: fmt.Sprintf("%d,%.1f %d,%.1f", watchLeft, y, watchRight, y)})
	c.Labels = append(c.Labels, label{X: watchLeft - 8, Y: y + 4, Text: text, Class: "soft", End: true})
}

// addCurve draws one metric over time. It omits the last interval if that is shorter than half a second.
func (c *chart) addCurve(p plotArea, seconds []WatchSecond, class string, metric func(WatchSecond) float64) {
	var points strings.Builder
	if n := len(seconds); n > 1 && seconds[n-1].At-seconds[n-2].At < 0.5 {
		seconds = seconds[:n-1]
	}
	for _, s := range seconds {
		fmt.Fprintf(&points, "%.1f,%.1f ", p.x(s.At), p.y(metric(s)))
	}
	c.Lines = append(c.Lines, line{Class: class, Points: strings.TrimSpace(points.String())})
}
