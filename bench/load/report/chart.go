package report

import (
	"fmt"
	"html/template"
	"io"
	"strings"
)

// Chart dimensions in SVG units. The chart is scaled so that chartWidth fills the window. A bar is as tall as its value
// label.
const (
	chartWidth        = 960
	chartMargin       = 16
	chartLabelWidth   = 136
	chartValueWidth   = 92 // space for the value after a bar
	chartBarHeight    = 13
	chartRowGap       = 10
	chartHeaderHeight = 104 // title, legend and panel headings
	chartLabelChars   = 12  // maximum label length; a label may be a whole command
)

// bar is a rectangle with its value label.
type bar struct {
	X, Y, Width, Height float64
	Class               string // CSS class of the target or a peer
	Text                string
	TextX, TextY        float64
}

type label struct {
	X, Y  float64
	Text  string
	Class string // CSS class
	End   bool   // right-align the text at X
}

// legend is one entry of the color legend.
type legend struct {
	X     float64
	Class string
	Name  string
}

// line is a data curve or a grid line.
type line struct {
	Class  string
	Points string // in SVG syntax
}

// dot marks a measurement on a curve.
type dot struct {
	X, Y  float64
	Class string
}

type chart struct {
	Width, Height   float64
	Title, Subtitle string
	Legend          []legend
	Heads           []label
	Labels          []label
	Bars            []bar
	Lines           []line
	Dots            []dot
}

// panel is a column of the chart that shows one metric for every row.
type panel struct {
	heading string
	value   func(Round) float64
	text    func(float64) string
	ratio   func(Ratios) float64
}

func panels() []panel {
	return []panel{
		{"CPU µs per command", func(r Round) float64 { return r.CPUMicros }, formatSignificant, func(r Ratios) float64 {
			return r.CPU
		}},
		{"requests per second", func(r Round) float64 { return r.OpsPerSecond }, formatCompact, func(r Ratios) float64 {
			return r.OpsPerSecond
		}},
		{"p99 latency, ms", func(r Round) float64 {
			return r.P99Micros / 1000
		}, formatSignificant, func(r Ratios) float64 { return r.P99 }},
	}
}

// WriteSVG writes the chart as a standalone SVG image.
func (r *Report) WriteSVG(w io.Writer) error { return r.layout().write(w, "svg") }

// WriteHTML writes the chart as a self-contained HTML page.
func (r *Report) WriteHTML(w io.Writer) error { return r.layout().write(w, "page") }

// write renders the chart with the template "svg" or "page".
func (c chart) write(w io.Writer, name string) error {
	if err := chartTemplate.ExecuteTemplate(w, name, c); err != nil {
		return fmt.Errorf("writing the chart: %w", err)
	}
	return nil
}

func (r *Report) layout() chart {
	c := chart{Width: chartWidth, Title: "troupe bench: " + r.Target.Addr,
		Subtitle: r.Started.UTC().Format("2006-01-02 15:04 UTC")}
	for i, p := range r.Peers {
		if i == 0 {
			c.Subtitle += ", medians; ratios are target / peer"
			c.addLegend("target", strings.TrimSpace(r.Target.Name+" "+r.Target.Version))
		}
		c.addLegend(peerClass(i), p.label())
	}
	rowHeight := float64(chartRowGap + chartBarHeight*(1+len(r.Peers)))
	for i, row := range r.Rows {
		name := []rune(row.name())
		if len(name) > chartLabelChars {
			name = append(name[:chartLabelChars-1], '…')
		}
		y := chartHeaderHeight + float64(i)*rowHeight + chartBarHeight - 3
		c.Labels = append(c.Labels,
			label{X: chartMargin, Y: y, Text: fmt.Sprintf("%s P=%d", string(name), row.Pipeline)})
	}
	x, width :=
		float64(chartMargin+chartLabelWidth), float64(chartWidth-2*chartMargin-chartLabelWidth)/float64(len(panels()))
	for i, p := range panels() {
		c.addPanel(p, r.Rows, x+float64(i)*width, width-chartValueWidth, rowHeight)
	}
	c.Height = chartHeaderHeight + float64(len(r.Rows))*rowHeight + chartMargin
	return c
}

const (
	legendCharWidth = 7 // approximate width of a character
	legendGap       = 34
)

// addLegend appends an entry to the legend.
func (c *chart) addLegend(class, name string) {
	x := float64(chartMargin)
	if n := len(c.Legend); n > 0 {
		last := c.Legend[n-1]
		x = last.X + legendCharWidth*float64(len([]rune(last.Name))) + legendGap
	}
	c.Legend = append(c.Legend, legend{X: x, Class: class, Name: name})
}

func (c *chart) addPanel(p panel, rows []Row, x, width, rowHeight float64) {
	c.Heads = append(c.Heads, label{X: x, Y: chartHeaderHeight - 12, Text: p.heading})
	longest := 0.0
	for _, row := range rows {
		longest = max(longest, p.value(row.Target.Median))
		for _, peer := range row.Peers {
			longest = max(longest, p.value(peer.Median))
		}
	}
	add := func(y, value float64, class, text string) {
		length := 0.0
		if longest > 0 {
			length = value / longest * width
		}
		c.Bars = append(c.Bars, bar{
			X: x, Y: y, Width: length, Height: chartBarHeight - 1, Class: class,
			Text: text, TextX: x + length + 4, TextY: y + chartBarHeight - 3,
		})
	}
	for i, row := range rows {
		y := chartHeaderHeight + float64(i)*rowHeight
		v := p.value(row.Target.Median)
		add(y, v, "target", p.text(v))
		for k, peer := range row.Peers {
			v := p.value(peer.Median)
			text := p.text(v)
			if ratio := p.ratio(peer.Ratios); ratio > 0 {
				text += fmt.Sprintf("  (%.2f)", ratio)
			}
			add(y+float64(k+1)*chartBarHeight, v, peerClass(k), text)
		}
	}
}

// peerClasses is the number of colors available for peers.
const peerClasses = 3

// peerClass returns the CSS class of the i-th peer's bars.
func peerClass(i int) string { return fmt.Sprintf("peer%d", i%peerClasses) }

//nolint:lll // The lines of a raw string literal cannot be wrapped.
var chartTemplate = template.Must(template.New("chart").Parse(`
{{- define "svg" -}}
<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {{.Width}} {{.Height}}" width="100%" style="max-width:1200px;display:block;margin:auto" font-family="system-ui, sans-serif" font-size="12">
<style>
svg { --ground: #fff; --text: #1f2328; --soft: #636c76; --grid: #e4e7eb; --target: #2a6fbb; --peer0: #b4bac2; --peer1: #d6a53e; --peer2: #74a57f; }
@media (prefers-color-scheme: dark) {
svg { --ground: #14171b; --text: #e6e9ed; --soft: #9aa4af; --grid: #2b3138; --target: #5b9fe6; --peer0: #6b747e; --peer1: #c2963f; --peer2: #5f8f6b; }
}
.ground { fill: var(--ground) } text { fill: var(--text) } text.soft { fill: var(--soft) }
.target { fill: var(--target) } .peer0 { fill: var(--peer0) } .peer1 { fill: var(--peer1) } .peer2 { fill: var(--peer2) }
polyline { stroke-width: 2; stroke-linejoin: round } polyline.grid { stroke: var(--grid); stroke-width: 1 }
polyline.target { fill: none; stroke: var(--target) } polyline.peer0 { fill: none; stroke: var(--peer0) } polyline.peer1 { fill: none; stroke: var(--peer1) }
polyline.peer2 { fill: none; stroke: var(--peer2) } polyline.dashed { stroke-dasharray: 4 3; stroke-width: 1.5 }
polyline.mark { stroke: var(--text); stroke-width: 1 }
text.middle { text-anchor: middle } text.small { font-size: 10px } text.section { font-size: 14px; font-weight: 600 }
</style>
<rect class="ground" width="{{.Width}}" height="{{.Height}}"/>
<text x="16" y="30" font-size="18" font-weight="600">{{.Title}}</text>
<text x="16" y="49" class="soft">{{.Subtitle}}</text>
{{range .Legend}}<rect class="{{.Class}}" x="{{.X}}" y="60" width="11" height="11"/><text x="{{.X}}" y="70" dx="16">{{.Name}}</text>
{{end}}{{range .Heads}}<text x="{{.X}}" y="{{.Y}}" font-weight="600">{{.Text}}</text>
{{end}}{{range .Lines}}<polyline class="{{.Class}}" points="{{.Points}}"/>
{{end}}{{range .Dots}}<circle class="{{.Class}}" cx="{{.X}}" cy="{{.Y}}" r="2.5"/>
{{end}}{{range .Labels}}<text x="{{.X}}" y="{{.Y}}"{{if .Class}} class="{{.Class}}"{{end}}{{if .End}} text-anchor="end"{{end}}>{{.Text}}</text>
{{end}}{{range .Bars}}<rect class="{{.Class}}" x="{{.X}}" y="{{.Y}}" width="{{.Width}}" height="{{.Height}}"/>{{if .Text}}<text class="soft" font-size="11" x="{{.TextX}}" y="{{.TextY}}">{{.Text}}</text>{{end}}
{{end}}</svg>
{{end}}
{{- define "page" -}}
<!DOCTYPE html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width"><meta name="color-scheme" content="light dark"><title>{{.Title}}</title>
<style>body { margin: 0; background: #fff } @media (prefers-color-scheme: dark) { body { background: #14171b } }</style></head>
<body>
{{template "svg" .}}</body></html>
{{end}}`))
