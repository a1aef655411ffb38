package report

import (
	"fmt"
	"io"
	"math"
	"strings"
	"time"
)

// Dimensions of the chart of a Timeline, whose panels are stacked and share the time axis.
const (
	timelineLeft        = 64
	timelineWidth       = chartWidth - timelineLeft - 2*chartMargin
	timelinePanelHeight = 140
	timelinePlotHeight  = 100
	timelineTicks       = 6
	timelineLineHeight  = 13
	timelineEventRows   = 3 // The names of consecutive events are staggered, so that they do not overlap.
)

// A Timeline is a chart of how several quantities changed during one run.
type Timeline struct {
	Title, Subtitle string
	Duration        time.Duration
	Curves          []string // the names in the legend, at most MaxBuilds
	Panels          []TimelinePanel
	Events          []TimelineEvent
}

// A TimelinePanel shows one quantity. Its curves are in the order of Timeline.Curves, and may be empty.
type TimelinePanel struct {
	Title  string
	Curves [][]Point
}

// A Point is the value of a quantity at a time since the start of the run.
type Point struct {
	At    time.Duration
	Value float64
}

// A TimelineEvent is marked by a vertical line across all panels.
type TimelineEvent struct {
	At   time.Duration
	Name string
}

// WriteSVG writes the chart as a standalone SVG image.
func (t *Timeline) WriteSVG(w io.Writer) error {
	c := chart{Width: chartWidth, Title: t.Title, Subtitle: t.Subtitle}
	for i, name := range t.Curves {
		c.addLegend(buildClasses[i], name)
	}
	const top = chartHeaderHeight + (timelineEventRows-1)*timelineLineHeight
	bottom := float64(top + len(t.Panels)*timelinePanelHeight)
	for i, e := range t.Events {
		x, y := t.x(e.At), float64(top-(timelineEventRows-i%timelineEventRows)*timelineLineHeight)
		c.Lines = append(c.Lines, gridLine(x, y, x, bottom))
		c.Labels = append(c.Labels, label{X: x + 3, Y: y + 8, Text: e.Name, Class: "soft small"})
	}
	for i, p := range t.Panels {
		t.addPanel(&c, p, float64(top+(i+1)*timelinePanelHeight))
	}
	for i := range time.Duration(timelineTicks + 1) {
		at := t.Duration * i / timelineTicks
		text := fmt.Sprintf("%.3g min", at.Minutes())
		c.Labels = append(c.Labels, label{X: t.x(at), Y: bottom + chartMargin, Text: text, Class: "soft small middle"})
	}
	c.Height = bottom + 2*chartMargin
	return c.write(w, "svg")
}

func (t *Timeline) x(at time.Duration) float64 {
	return math.Round(timelineLeft + timelineWidth*at.Seconds()/t.Duration.Seconds())
}

// addPanel draws a panel whose vertical axis starts with zero at the coordinate bottom.
func (t *Timeline) addPanel(c *chart, p TimelinePanel, bottom float64) {
	highest := 0.0
	for _, curve := range p.Curves {
		for _, point := range curve {
			highest = max(highest, point.Value)
		}
	}
	highest = axisLimit(highest)
	y := func(v float64) float64 { return math.Round(bottom - timelinePlotHeight*v/highest) }

	c.Heads = append(c.Heads, label{X: chartMargin, Y: y(highest) - timelineLineHeight, Text: p.Title})
	for _, v := range []float64{0, highest / 2, highest} {
		c.Lines = append(c.Lines, gridLine(t.x(0), y(v), t.x(t.Duration), y(v)))
		c.Labels = append(c.Labels,
			label{X: t.x(0) - 4, Y: y(v) + 3, Text: fmt.Sprintf("%.6g", v), Class: "soft small", End: true})
	}
	for i := len(p.Curves) - 1; i >= 0; i-- { // The first curve is drawn on top.
		var points []string
		for _, point := range p.Curves[i] {
			points = append(points, fmt.Sprintf("%g,%g", t.x(point.At), y(point.Value)))
		}
		c.Lines = append(c.Lines, line{Class: buildClasses[i], Points: strings.Join(points, " ")})
	}
}

func gridLine(x1, y1, x2, y2 float64) line {
	return line{Class: "grid", Points: fmt.Sprintf("%g,%g %g,%g", x1, y1, x2, y2)}
}
