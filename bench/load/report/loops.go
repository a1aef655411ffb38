package report

import (
	"fmt"
	"io"
	"strconv"
)

// Loops is the result of `troupe bench loops`.
type Loops struct {
	Version  string
	Machine  Machine
	Loops    int   // event loops of the node under test, and nodes of the control
	Shards   int64 // shards of the node under test
	Pipeline int
	Rows     []LoopsRow
}

// LoopsRow holds the rounds of one workload.
type LoopsRow struct {
	Workload string
	Rounds   []LoopsRound
}

// LoopsRound holds consecutive measurements of a node with one event loop, a node with several, and as many separate
// nodes.
type LoopsRound struct{ OneLoop, SeveralLoops, Control Throughput }

// Throughput is one measurement of a saturated server.
type Throughput struct {
	OpsPerSecond float64
	Cores        float64 // the server's CPU time divided by the elapsed time
}

// minCoresPerNode is the CPU share that each node of the control must have received for a round to count.
const minCoresPerNode = 0.85

// Counts reports whether the machine was idle enough for a round to count.
func (r *Loops) Counts(round LoopsRound) bool { return round.Control.Cores >= r.minCores() }

func (r *Loops) minCores() float64 { return minCoresPerNode * float64(r.Loops) }

// WriteTable writes a line for each workload. A figure is the median over the rounds that count, and a ratio compares
// measurements of the same round. The control's cores are the median over all rounds, to explain those that do not.
func (r *Loops) WriteTable(w io.Writer) error {
	loops, nodes := fmt.Sprintf("%d loops", r.Loops), fmt.Sprintf("%d nodes", r.Loops)
	cells := [][]string{{"Workload", "1 loop, ops/s", loops, "cores", nodes, "cores", "rounds"}}
	for _, row := range r.Rows {
		var one, several, severalCores, control, controlCores []float64
		for _, round := range row.Rounds {
			if base := round.OneLoop.OpsPerSecond; r.Counts(round) {
				one = append(one, base)
				several = append(several, ratio(round.SeveralLoops.OpsPerSecond, base))
				severalCores = append(severalCores, round.SeveralLoops.Cores)
				control = append(control, ratio(round.Control.OpsPerSecond, base))
			}
			controlCores = append(controlCores, round.Control.Cores)
		}
		line := []string{row.Workload, formatCompact(Median(one))}
		for _, values := range [][]float64{several, severalCores, control, controlCores} {
			line = append(line, formatFixed(Median(values), 2))
		}
		cells = append(cells, append(line, strconv.Itoa(len(one))+" of "+strconv.Itoa(len(row.Rounds))))
	}
	_, err := fmt.Fprintf(w, "%s, %s/%s with %d CPUs, pipelines of %d requests\n\n%s\n"+
		"The columns %q and %q show throughput relative to one loop.\n"+
		"The node with %s has %d shards. A round counts only if the separate\n"+
		"nodes received %.1f cores, so run the benchmark on an otherwise idle machine.\n",
		r.Version, r.Machine.OS, r.Machine.Arch, r.Machine.CPUs, r.Pipeline, align(cells), loops, nodes, loops,
		r.Shards, r.minCores())
	return err
}
