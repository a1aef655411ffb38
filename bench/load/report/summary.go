package report

import (
	"fmt"
	"io"
	"math"
	"slices"
)

// Summary is a chart of ratios from several runs, in which more than 1 means that Troupe is faster than its peer.
type Summary struct {
	Title, Subtitle string
	Grids           []Grid
}

// Grid is a part of a Summary whose bars have the same scale.
type Grid struct {
	Title         string
	Rows, Columns []string
	Ratios        [][]float64 // by row and column; 0 leaves a cell empty
}

// Dimensions of a Summary. It is narrower than the other charts, so that a column of text does not shrink it.
const (
	summaryWidth      = 820
	summaryLabelWidth = 250
	summaryValueWidth = 60 // space for the value before a bar
	summaryRowHeight  = 22
)

// WriteSVG writes the chart as a standalone SVG image.
func (s Summary) WriteSVG(w io.Writer) error {
	c := chart{Width: summaryWidth, Height: chartHeaderHeight, Title: s.Title, Subtitle: s.Subtitle}
	c.addLegend("target", "Troupe is as fast or faster")
	c.addLegend("peer1", "Troupe is slower")
	for _, g := range s.Grids {
		c.addGrid(g)
	}
	c.Height -= summaryRowHeight
	return c.write(w, "svg")
}

// addGrid extends the chart by a grid. A vertical line in each column marks the ratio 1.
func (c *chart) addGrid(g Grid) {
	c.Labels = append(c.Labels, label{X: chartMargin, Y: c.Height, Text: g.Title, Class: "section"})
	top := c.Height + summaryRowHeight
	baseline := func(row int) float64 { return top + float64((row+1)*summaryRowHeight) }
	for i, name := range g.Rows {
		c.Labels = append(c.Labels, label{X: chartMargin, Y: baseline(i), Text: name})
	}
	width := (summaryWidth - chartMargin - summaryLabelWidth) / len(g.Columns)
	unit := float64(width-summaryValueWidth) / max(1, slices.Max(slices.Concat(g.Ratios...)))
	for k, name := range g.Columns {
		left := float64(summaryLabelWidth + k*width + summaryValueWidth)
		c.Heads = append(c.Heads, label{X: left, Y: top, Text: name})
		c.Lines = append(c.Lines, line{Class: "mark",
			Points: fmt.Sprintf("%g,%g %[1]g,%[3]g", left+math.Round(unit), top+7, baseline(len(g.Rows)-1)+6)})
		for i, ratios := range g.Ratios {
			if ratios[k] > 0 {
				c.addRatio(left, baseline(i), unit, ratios[k])
			}
		}
	}
	c.Height = baseline(len(g.Rows) + 1)
}

func (c *chart) addRatio(left, baseline, unit, ratio float64) {
	class := "target"
	if math.Round(100*ratio) < 100 {
		class = "peer1"
	}
	c.Labels = append(c.Labels, label{X: left - 5, Y: baseline, Text: formatFixed(ratio, 2), End: true})
	c.Bars = append(c.Bars, bar{
		X: left, Y: baseline - chartBarHeight + 2, Width: math.Ceil(ratio * unit), Height: chartBarHeight, Class: class,
	})
}
