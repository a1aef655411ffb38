package report

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/troupedb/troupe/bench/terminal"
)

// unknown is shown for a value that was not measured.
const unknown = "-"

// WriteTable writes the report as aligned text that fits a terminal, with one table per peer. The tables omit some
// metrics, which are available in the JSON report.
func (r *Report) WriteTable(w io.Writer) error {
	var b strings.Builder
	if r.Watch != nil { // the per-second lines have already been printed
		b.WriteString(strings.Join(r.Watch.summaryLines(), "\n") + "\n")
	}
	servers := append([]Server{r.Target}, r.Peers...)
	width := 0
	for _, s := range servers {
		width = max(width, len(s.Name))
	}
	for _, s := range servers {
		line := strings.ReplaceAll(terminal.Wrap(s.line(), tableWidth-width-1, ""), "\n",
			"\n"+strings.Repeat(" ", width+1))
		fmt.Fprintf(&b, "%-*s %s\n", width, s.Name, line)
	}
	if r.Interrupted {
		b.WriteString("interrupted: only finished measurements are shown\n")
	}
	if rows := r.rows(Row.isOrdinary); len(rows) > 0 {
		if len(r.Peers) == 0 {
			b.WriteString("\n" + align(targetCells(rows)))
		}
		for i := range r.Peers {
			b.WriteString("\n" + r.comparisonTable(rows, i))
		}
		b.WriteString(tableLegend)
	}
	if rows := r.rows(Row.isHot); len(rows) > 0 {
		b.WriteString("\n" + align(r.hotKeyCells(rows)) + hotKeyLegend)
	}
	if rows := r.rows(Row.isSearch); len(rows) > 0 {
		b.WriteString("\n" + align(r.searchCells(rows)))
	}
	if len(r.Memory) > 0 {
		b.WriteString("\n" + align(r.memoryCells()))
	}
	for _, n := range r.Notes {
		b.WriteString(terminal.Wrap("note: "+n, tableWidth, "  ") + "\n")
	}
	if _, err := io.WriteString(w, b.String()); err != nil {
		return fmt.Errorf("writing the table: %w", err)
	}
	return nil
}

const (
	// tableWidth is the width of a standard terminal.
	tableWidth = 80
	// nameWidth is the maximum displayed length of a workload's name, which may be a whole command.
	nameWidth = 24
)

// tableLegend explains the abbreviated column headings.
const tableLegend = "P: pipeline depth. Values are medians.\n"

// hotKeyLegend follows the table of the hot-key workloads.
const hotKeyLegend = "Values are medians. The final state of every server was correct.\n"

// rows returns the rows that belong in one table.
func (r *Report) rows(belongs func(Row) bool) []Row {
	return slices.DeleteFunc(slices.Clone(r.Rows), func(row Row) bool { return !belongs(row) })
}

func (r Row) isHot() bool      { return r.HotKeys }
func (r Row) isSearch() bool   { return r.Target.Search != nil }
func (r Row) isOrdinary() bool { return !r.isHot() && !r.isSearch() }

func (s Server) line() string {
	line := s.Addr
	if !strings.Contains(s.Name, s.Version) {
		line += ", " + s.Version
	}
	for i, pid := range s.PIDs {
		if i == 0 {
			line += ", pid "
		} else {
			line += ","
		}
		line += fmt.Sprint(pid)
	}
	if s.Replicas > 0 {
		line += fmt.Sprint(", replication factor ", 1+s.Replicas)
	}
	if s.SlotAware {
		line += ", slot-aware clients"
	}
	if s.TLS != "" {
		line += ", TLS " + s.TLS
	}
	if s.RoundTripMicros > 0 {
		line += ", round trip " + formatSignificant(s.RoundTripMicros/1000) + " ms"
	}
	switch s.CPUSource {
	case "info":
		line += " (CPU and memory from INFO, because the process is not on this machine)"
	case "none":
		line += " (CPU and memory unknown; set --target-pid)"
	}
	return line
}

func (r Row) name() string {
	if name := []rune(r.Workload); len(name) > nameWidth {
		return string(name[:nameWidth-1]) + "…"
	}
	return r.Workload
}

// targetCells returns the table cells for a run without peers.
func targetCells(rows []Row) [][]string {
	cells := [][]string{{"workload", "P", "ops/s", "CPU µs", "p50 ms", "p99 ms", "p99.9 ms", "RSS MiB"}}
	for _, row := range rows {
		m := row.Target.Median
		cells = append(cells, []string{
			row.name(), fmt.Sprint(row.Pipeline), formatCount(m.OpsPerSecond), formatFixed(m.CPUMicros, 2),
			formatSignificant(m.P50Micros / 1000), formatSignificant(m.P99Micros / 1000),
			formatSignificant(m.P999Micros / 1000), mebibytes(m.RSSBytes),
		})
	}
	return cells
}

// hotKeyCells gives each side a line of its own, which leaves room for the median latency.
func (r *Report) hotKeyCells(rows []Row) [][]string {
	cells := [][]string{{"workload", "side", "CPU µs", "p50 ms", "p99 ms", "ops/s", r.Target.Name + " / peer"}}
	line := func(workload, side string, m Round, ratio string) {
		cells = append(cells, []string{
			workload, side, formatSignificant(m.CPUMicros), formatSignificant(m.P50Micros / 1000),
			formatSignificant(m.P99Micros / 1000), formatCompact(m.OpsPerSecond), ratio,
		})
	}
	for _, row := range rows {
		line(row.name(), r.Target.Name, row.Target.Median, "")
		for _, p := range row.Peers {
			line("", p.Name, p.Median, formatFixed(p.Ratios.OpsPerSecond, 3))
		}
	}
	return cells
}

// searchCells gives each side a line of its own, which shows what it has found beside its speed.
func (r *Report) searchCells(rows []Row) [][]string {
	cells := [][]string{{"workload", "side", "matches", "recall", "ops/s", "p99 ms", "CPU µs", "CPU / peer"}}
	line := func(workload, name string, s Side, ratio string) {
		cells = append(cells, []string{
			workload, name, formatSignificant(s.Search.Matches), formatFixed(s.Search.Recall, 3),
			formatCompact(s.Median.OpsPerSecond), formatSignificant(s.Median.P99Micros / 1000),
			formatSignificant(s.Median.CPUMicros), ratio,
		})
	}
	for _, row := range rows {
		line(row.name(), r.Target.Name, row.Target, "")
		for _, p := range row.Peers {
			line("", p.Name, p.Side, formatFixed(p.Ratios.CPU, 2))
		}
	}
	return cells
}

// comparisonTable renders the target next to one peer. It shows three metrics for each side, followed by their ratios.
func (r *Report) comparisonTable(rows []Row, peer int) string {
	columns := []string{"ops/s", "CPU µs", "p99 ms"}
	cells := [][]string{
		append(append([]string{"workload", "P"}, append(columns, columns...)...), "ops/s", "CPU", "p99"),
	}
	for _, row := range rows {
		line := []string{row.name(), fmt.Sprint(row.Pipeline)}
		p := row.Peers[peer]
		for _, m := range []Round{row.Target.Median, p.Median} {
			line = append(line, formatCompact(m.OpsPerSecond), formatSignificant(m.CPUMicros),
				formatSignificant(m.P99Micros/1000))
		}
		cells = append(cells, append(line, formatFixed(p.Ratios.OpsPerSecond, 2), formatFixed(p.Ratios.CPU, 2),
			formatFixed(p.Ratios.P99, 2)))
	}
	text := align(cells)
	head, _, _ := strings.Cut(text, "\n")
	name := r.Peers[peer].Name
	var b strings.Builder
	at := 0
	for i, title := range []string{r.Target.Name, name, r.Target.Name + " / peer"} {
		end := columnEnd(head, 2+3*(i+1)) // right-align the title with its last column
		title = strings.TrimSpace(title)
		pad := max(end-at-utf8.RuneCountInString(title), 1)
		b.WriteString(strings.Repeat(" ", pad) + title)
		at += pad + utf8.RuneCountInString(title)
	}
	return b.String() + "\n" + text
}

// columnEnd returns the character position at which the n-th column of a header ends.
func columnEnd(head string, n int) int {
	at := 0
	for part := range strings.SplitSeq(head, "  ") {
		at += utf8.RuneCountInString(part)
		if strings.TrimSpace(part) != "" {
			if n--; n == 0 {
				break
			}
		}
		at += 2
	}
	return at
}

func (r *Report) memoryCells() [][]string {
	cells := [][]string{{"memory", "count", "side", "before MiB", "after", "peak", "bytes each", "ratio", "CPU %"}}
	line := func(m Memory, side string, f Footprint, ratio string) {
		cells = append(cells, []string{
			m.Kind, fmt.Sprint(m.Count), side, mebibytes(f.BeforeBytes), mebibytes(f.AfterBytes),
			mebibytes(f.PeakBytes), formatFixed(f.EachBytes, 1), ratio, formatFixed(f.CPUShare*100, 2),
		})
	}
	for _, m := range r.Memory {
		line(m, r.Target.Name, m.Target, unknown)
		for _, p := range m.Peers {
			line(m, p.Name, p.Footprint, formatFixed(p.Ratios.Each, 2))
		}
	}
	return cells
}

func formatFixed(v float64, digits int) string {
	if v == 0 {
		return unknown
	}
	return fmt.Sprintf("%.*f", digits, v)
}

func mebibytes(bytes float64) string { return formatFixed(bytes/(1<<20), 1) }

// formatSignificant formats v with three significant digits. Values of 100 or more are formatted as whole numbers.
func formatSignificant(v float64) string {
	switch {
	case v <= 0:
		return unknown
	case v < 9.995:
		return formatFixed(v, 2)
	case v < 99.95:
		return formatFixed(v, 1)
	}
	return formatFixed(v, 0)
}

// formatCompact formats v with three significant digits and, if needed, a k or M suffix.
func formatCompact(v float64) string {
	switch {
	case v < 999.5:
		return formatSignificant(v)
	case v < 999_500:
		return formatSignificant(v/1e3) + "k"
	}
	return formatSignificant(v/1e6) + "M"
}

// formatCount formats v as a whole number with thousands separators.
func formatCount(v float64) string {
	if v <= 0 {
		return unknown
	}
	s := fmt.Sprintf("%.0f", v)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// leftColumns is the number of left-aligned name columns. The remaining columns hold numbers and are right-aligned.
const leftColumns = 1

// align pads each cell to the width of its column, with two spaces between columns.
func align(cells [][]string) string {
	widths := make([]int, len(cells[0]))
	for _, line := range cells {
		for i, c := range line {
			widths[i] = max(widths[i], utf8.RuneCountInString(c))
		}
	}
	var b strings.Builder
	for _, line := range cells {
		var text strings.Builder
		for i, c := range line {
			pad := strings.Repeat(" ", widths[i]-utf8.RuneCountInString(c))
			if i > 0 {
				text.WriteString("  ")
			}
			if i < leftColumns {
				text.WriteString(c + pad)
			} else {
				text.WriteString(pad + c)
			}
		}
		b.WriteString(strings.TrimRight(text.String(), " ") + "\n")
	}
	return b.String()
}
