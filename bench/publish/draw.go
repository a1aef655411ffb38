package main

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/troupedb/troupe/bench/load/report"
	"github.com/troupedb/troupe/bench/terminal"
)

// draw updates the page and the charts from a file of results.
func draw(path string) error {
	saved, err := readJSON[results](path)
	if err != nil {
		return err
	}
	page, err := os.ReadFile(pagePath)
	if err != nil {
		return err
	}
	files, err := saved.render(string(page))
	for name, text := range files {
		err = errors.Join(err, os.WriteFile(name, []byte(text), 0o644))
	}
	return err
}

// render returns the new contents of the page and the charts, by path.
func (s *results) render(page string) (map[string]string, error) {
	if left := s.pending(options{}, nil); len(left) > 0 {
		return nil, fmt.Errorf("%d runs have no result, such as %s; run bench/publish/run", len(left), left[0].name)
	}
	blocks := map[string]string{"origin": s.describeOrigin()}
	for name, t := range pageTables {
		text, err := s.markdown(t)
		if err != nil {
			return nil, err
		}
		blocks[name] = text
	}
	page, err := replaceBlocks(page, blocks)
	var summary, scale strings.Builder
	if err := errors.Join(err, s.writeSummary(&summary), s.Runs["sizes"].Scale.WriteSVG(&scale)); err != nil {
		return nil, err
	}
	return map[string]string{pagePath: page, summaryChartPath: summary.String(), scaleChartPath: scale.String()}, nil
}

var generatedBlock = regexp.MustCompile(`(?s)<!--generated:(\S+)-->\n.*?<!--end-->`)

// replaceBlocks replaces the text between the page's markers. It fails unless the page has exactly the given blocks,
// because it would otherwise omit a result or keep an old one.
func replaceBlocks(page string, blocks map[string]string) (string, error) {
	var found []string
	page = generatedBlock.ReplaceAllStringFunc(page, func(old string) string {
		name := generatedBlock.FindStringSubmatch(old)[1]
		found = append(found, name)
		return fmt.Sprintf("<!--generated:%s-->\n\n%s\n\n<!--end-->", name, strings.TrimSpace(blocks[name]))
	})
	slices.Sort(found)
	if want := slices.Sorted(maps.Keys(blocks)); !slices.Equal(found, want) {
		return "", fmt.Errorf("%s has markers for %v, but needs them for %v", pagePath, found, want)
	}
	return page, nil
}

func paragraph(format string, args ...any) string {
	const columns = 120
	return terminal.Wrap(fmt.Sprintf(format, args...), columns, "") + "\n"
}

func (s *results) describeOrigin() string {
	o := s.Origin
	text := fmt.Sprintf("All results are from commit %.8s, built with %s, on one machine: %s, %s. "+
		"The peers are Redis %s and Valkey %s.", o.Commit, o.Machine.Go, o.CPU, o.Machine, o.Redis, o.Valkey)
	modules := map[string]bool{}
	for _, r := range s.Runs {
		if r.Module != "" {
			modules[r.Module] = true
		}
	}
	if len(modules) > 0 {
		text += " Redis's modules identify themselves as " + strings.Join(slices.Sorted(maps.Keys(modules)), ", ") + "."
	}
	return paragraph("%s", text)
}

// writeSummary draws the README's chart. It inverts the ratios of CPU time, so that a longer bar is always better.
func (s *results) writeSummary(w io.Writer) error {
	o := s.Origin
	chart := report.Summary{
		Title: fmt.Sprintf("Troupe compared with Redis %s and Valkey %s", o.Redis, o.Valkey),
		Subtitle: fmt.Sprintf("Longer is better, and the vertical lines mark a tie. Commit %.8s on %s.",
			o.Commit, o.Machine),
	}
	for _, t := range summaryTables {
		grid := report.Grid{Title: t.title, Rows: titles(t.rows), Columns: titles(t.columns)}
		for _, row := range t.rows {
			if t.metric != throughput {
				row.server, row.peer = row.peer, troupe
			}
			cells, err := s.cells(t, row)
			if err != nil {
				return err
			}
			grid.Ratios = append(grid.Ratios, valuesOf(cells))
		}
		chart.Grids = append(chart.Grids, grid)
	}
	return chart.WriteSVG(w)
}
