package report

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Dimensions of the chart of a Scale, which is a grid of small panels.
const (
	scaleColumns       = 5
	scalePanelWidth    = float64(chartWidth-2*chartMargin) / scaleColumns
	scalePanelHeight   = 132
	scaleSectionHeight = 28 // space for the title of a section
	scalePlotLeft      = 36 // space for the labels of the vertical axis
	scalePlotTop       = 24 // space for the title of a panel
	scalePlotWidth     = scalePanelWidth - scalePlotLeft - 20
	scalePlotHeight    = 80
)

// MaxBuilds is the number of builds that the chart of a Scale has colors for.
const MaxBuilds = len(buildClasses)

// buildClasses holds the CSS class of each build. Gray is last, because it resembles the grid.
var buildClasses = [...]string{"target", "peer1", "peer2", "peer0"}

// WriteSVG writes the chart as a standalone SVG image.
func (s *Scale) WriteSVG(w io.Writer) error { return s.layout().write(w, "svg") }

// WriteHTML writes the chart as a self-contained HTML page.
func (s *Scale) WriteHTML(w io.Writer) error { return s.layout().write(w, "page") }

func (s *Scale) layout() chart {
	c := chart{
		Width: chartWidth, Title: "Cost by number of nodes",
		Subtitle: fmt.Sprintf("%s, %s.", s.Started.UTC().Format("2006-01-02 15:04 UTC"), s.Machine),
	}
	if slices.ContainsFunc(s.clusters(), (*Cluster).usedOneGateway) {
		c.Subtitle += " Commands go through all gateways (solid lines) or through one (dashed lines)."
	}
	for i, b := range s.Builds {
		if len(b.Clusters) > 0 {
			c.addLegend(buildClasses[i], b.label())
		}
	}
	top := float64(chartHeaderHeight - chartMargin)
	for _, sec := range s.sections() {
		panels := sec.panels()
		if len(panels) == 0 {
			continue
		}
		c.Labels = append(c.Labels, label{X: chartMargin, Y: top + 18, Text: sec.title, Class: "section"})
		top += scaleSectionHeight
		for row := range slices.Chunk(panels, scaleColumns) {
			for i, metrics := range row {
				s.addPanel(&c, chartMargin+float64(i)*scalePanelWidth, top, metrics)
			}
			top += scalePanelHeight
		}
	}
	c.Height = top + chartMargin
	return c
}

func (c *Cluster) usedOneGateway() bool {
	return slices.ContainsFunc(c.Commands, func(cost CommandCost) bool { return cost.OneGateway })
}

// panels groups the section's metrics by the panel that shows them.
func (sec section) panels() (panels [][]metric) {
	for _, m := range sec.metrics {
		if i := slices.IndexFunc(panels, func(p []metric) bool { return p[0].panel == m.panel }); i >= 0 {
			panels[i] = append(panels[i], m)
		} else if m.panel != "" {
			panels = append(panels, []metric{m})
		}
	}
	return panels
}

// addPanel draws one curve for each metric and build. The cluster sizes are evenly spaced, and the vertical axis starts
// at zero.
func (s *Scale) addPanel(c *chart, left, top float64, metrics []metric) {
	var sizes []int
	highest := 0.0
	for _, cluster := range s.clusters() {
		sizes = append(sizes, cluster.Nodes)
		for _, m := range metrics {
			if v := m.value(cluster); v.Known() {
				highest = max(highest, float64(v))
			}
		}
	}
	slices.Sort(sizes)
	sizes, highest = slices.Compact(sizes), axisLimit(highest)
	x := func(nodes int) float64 {
		position := (float64(slices.Index(sizes, nodes)) + 0.5) / float64(len(sizes))
		return math.Round(left + scalePlotLeft + position*scalePlotWidth)
	}
	y := func(v float64) float64 { return math.Round(top + scalePlotTop + scalePlotHeight*(1-v/highest)) }

	c.Labels = append(c.Labels, label{X: math.Round(left), Y: top + 12, Text: metrics[0].panel})
	from, to := math.Round(left+scalePlotLeft), math.Round(left+scalePlotLeft+scalePlotWidth)
	for _, v := range []float64{0, highest / 2, highest} {
		c.Lines = append(c.Lines, line{Class: "grid", Points: fmt.Sprintf("%g,%g %g,%g", from, y(v), to, y(v))})
		c.Labels = append(c.Labels,
			label{X: from - 4, Y: y(v) + 3, Text: fmt.Sprintf("%.6g", v), Class: "soft small", End: true})
	}
	for _, n := range sizes {
		c.Labels = append(c.Labels, label{X: x(n), Y: y(0) + 14, Text: strconv.Itoa(n), Class: "soft small middle"})
	}
	for i, b := range s.Builds {
		for _, m := range metrics {
			class := buildClasses[i]
			if m.dashed {
				class += " dashed"
			}
			var points []string
			for _, cluster := range b.Clusters {
				if v := m.value(cluster); v.Known() {
					d := dot{X: x(cluster.Nodes), Y: y(float64(v)), Class: class}
					c.Dots, points = append(c.Dots, d), append(points, fmt.Sprintf("%g,%g", d.X, d.Y))
				}
			}
			c.Lines = append(c.Lines, line{Class: class, Points: strings.Join(points, " ")})
		}
	}
}

// axisLimit returns a round number that is at least v, and whose half is round too.
func axisLimit(v float64) float64 {
	if v <= 0 {
		return 1
	}
	unit := math.Pow(10, math.Floor(math.Log10(v)))
	for _, factor := range []float64{1, 2, 3, 4, 6, 8} {
		if v <= factor*unit {
			return factor * unit
		}
	}
	return 10 * unit
}
