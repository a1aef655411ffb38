package main

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/troupedb/troupe/bench/load/report"
)

// selector describes a row, a column or a whole table. Together, those three select the value of a cell.
type selector struct {
	title    string
	set      string // the name of a run, up to its slash
	load     string
	pipeline int    // 0 matches any depth
	server   string // by default troupe
	peer     string // if it is set, the value is divided by that of this server
	metric   metric // by default cpuMicros
	optional bool   // the cell stays empty if its load was not part of the run
}

// or fills in the fields that s leaves open.
func (s selector) or(o selector) selector {
	return selector{
		set: cmp.Or(s.set, o.set), load: cmp.Or(s.load, o.load), pipeline: cmp.Or(s.pipeline, o.pipeline),
		server: cmp.Or(s.server, o.server), peer: cmp.Or(s.peer, o.peer), metric: cmp.Or(s.metric, o.metric),
		optional: s.optional || o.optional,
	}
}

// table describes a table of the page, or a part of the README's chart.
type table struct {
	selector
	rows, columns []selector
	// sets adds a row for every load of these sets, so that none can be forgotten.
	sets []string
	// brief replaces the rows without a loss by one sentence. All columns must be ratios of CPU time.
	brief bool
}

// cell is a value, which is 0 if it is unknown, and the selector that led to it.
type cell struct {
	selector
	value float64
}

// isLoss reports whether the cell is a ratio that is to Troupe's disadvantage even after rounding.
func (c cell) isLoss() bool {
	if c.peer == "" || c.value == 0 {
		return false
	}
	percent := math.Round(100 * c.value)
	if c.metric == throughput {
		return percent < 100
	}
	return percent > 100
}

func (c cell) String() string {
	switch {
	case c.value <= 0:
		return ""
	case c.isLoss():
		return fmt.Sprintf("**%.2f**", c.value)
	case c.peer != "":
		return fmt.Sprintf("%.2f", c.value)
	case c.metric == recall:
		return fmt.Sprintf("%.3f", c.value)
	case c.metric == throughput:
		return report.Value(c.value/1e3).String() + "k"
	}
	return report.Value(c.value).String()
}

// set merges the results of a set of runs.
func (s *results) set(name string) (merged result) {
	for _, key := range slices.Sorted(maps.Keys(s.Runs)) {
		if r := s.Runs[key]; strings.HasPrefix(key+"/", name+"/") {
			merged.Entries = append(merged.Entries, r.Entries...)
			merged.MissingModule = cmp.Or(merged.MissingModule, r.MissingModule)
		}
	}
	return merged
}

func (s *results) value(sel selector, server string) (float64, error) {
	for _, e := range s.set(sel.set).Entries {
		if e.Load == sel.load && e.Server == server && (sel.pipeline == 0 || sel.pipeline == e.Pipeline) {
			return e.Values[sel.metric], nil
		}
	}
	if sel.optional {
		return 0, nil
	}
	return 0, fmt.Errorf("the run %s has no result for %s on %s", sel.set, sel.load, server)
}

func (s *results) cell(sel selector) (cell, error) {
	sel = sel.or(selector{server: troupe, metric: cpuMicros})
	v, err := s.value(sel, sel.server)
	if err != nil || sel.peer == "" {
		return cell{sel, v}, err
	}
	divisor, err := s.value(sel, sel.peer)
	if divisor == 0 {
		return cell{sel, 0}, err
	}
	return cell{sel, v / divisor}, nil
}

func (s *results) cells(t table, row selector) (cells []cell, err error) {
	for _, column := range t.columns {
		c, err := s.cell(column.or(row).or(t.selector))
		if err != nil {
			return nil, err
		}
		cells = append(cells, c)
	}
	return cells, nil
}

func (s *results) rows(t table) []selector {
	rows := slices.Clone(t.rows)
	for _, set := range t.sets {
		for _, e := range s.set(set).Entries {
			_, hasMetric := e.Values[cmp.Or(t.metric, cpuMicros)]
			if row := (selector{title: e.Load, set: set, load: e.Load}); hasMetric && !slices.Contains(rows, row) {
				rows = append(rows, row)
			}
		}
	}
	return rows
}

// markdown returns a table, or a sentence that says why it was not measured.
func (s *results) markdown(t table) (string, error) {
	for _, set := range t.sets {
		if name := s.set(set).MissingModule; name != "" {
			return fmt.Sprintf("Not measured, because Redis's `%s` module was not available.\n", name), nil
		}
	}
	var text string
	var omitted []string
	var ratios []float64
	for _, row := range s.rows(t) {
		cells, err := s.cells(t, row)
		if err != nil {
			return "", err
		}
		if !t.brief || slices.ContainsFunc(cells, cell.isLoss) {
			text += markdownRow(row.title, cells)
			continue
		}
		omitted, ratios = append(omitted, row.title), append(ratios, valuesOf(cells)...)
	}
	if text != "" {
		text = markdownRow(t.title, titles(t.columns)) + "|---|" + strings.Repeat("---:|", len(t.columns)) + "\n" + text
	}
	if len(omitted) > 0 {
		text += "\n" + paragraph("The ratio is at most %.2f for %s.", slices.Max(ratios), strings.Join(omitted, ", "))
	}
	return text, nil
}

func markdownRow[T any](title string, cells []T) string {
	text := "| " + title
	for _, c := range cells {
		text += fmt.Sprintf(" | %v", c)
	}
	return text + " |\n"
}

func titles(selectors []selector) (all []string) {
	for _, s := range selectors {
		all = append(all, s.title)
	}
	return all
}

func valuesOf(cells []cell) (all []float64) {
	for _, c := range cells {
		all = append(all, c.value)
	}
	return all
}
