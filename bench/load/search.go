package load

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/bench/load/drive"
	"github.com/troupedb/troupe/bench/load/report"
	"github.com/troupedb/troupe/bench/load/search"
	"github.com/troupedb/troupe/bench/load/workload"
)

// maxCorpus limits the number of documents or vectors, because the benchmark holds all of them in memory.
const maxCorpus = 10_000_000

// searchNames returns the names of the search suites and their workloads.
func searchNames() (names []string) {
	for _, s := range search.Suites() {
		names = slices.Concat(names, []string{s.Name}, s.Reads, []string{s.Write})
	}
	return names
}

func containsFold(names []string, name string) bool {
	return slices.ContainsFunc(names, func(other string) bool { return strings.EqualFold(other, name) })
}

// searchWorkloads returns the selected workloads of the suites.
func (c *Config) searchWorkloads(suites ...search.Suite) (selected []string) {
	for _, s := range suites {
		all := containsFold(c.Workloads, allSearch) || containsFold(c.Workloads, s.Name)
		for _, name := range append(s.Reads, s.Write) {
			if all || containsFold(c.Workloads, name) {
				selected = append(selected, name)
			}
		}
	}
	return selected
}

func (c *Config) validateSearch() error {
	selected := c.searchWorkloads(search.Suites()...)
	if len(selected) == 0 {
		return nil
	}
	o, rounds := c.Search, c.Warmup+c.Rounds
	if min(o.Documents, o.Vectors) < rounds || max(o.Documents, o.Vectors) > maxCorpus {
		return fmt.Errorf("--documents %d, --vectors %d: must be between %d and %d", o.Documents, o.Vectors, rounds,
			maxCorpus)
	}
	return c.requireOrdinaryClients(selected[0])
}

// runSearch measures the memory of a suite's index, and then its selected workloads, if it has any.
func (r *run) runSearch(ctx context.Context, suite search.Suite) (err error) {
	selected := r.cfg.searchWorkloads(suite)
	if len(selected) == 0 {
		return nil
	}
	if err := r.flush(ctx); err != nil {
		return err
	}
	corpus, err := suite.Load(r.cfg.Search, r.cfg.Seed)
	if err != nil {
		return err
	}
	var indexes []*search.Index
	defer func() {
		for _, x := range indexes {
			err = errors.Join(err, x.Drop())
			x.Close()
		}
	}()
	err = r.measureMemory(suite.Name, corpus.Len(), func(s *side, label string) (report.Footprint, error) {
		x, err := corpus.Connect(ctx, s.Endpoints, r.cfg.Clients, &r.progress.requests)
		if err != nil {
			return report.Footprint{}, err
		}
		indexes = append(indexes, x)
		return r.buildIndex(ctx, s, x, label)
	})
	for _, name := range selected {
		switch {
		case err != nil:
			return err
		case name == suite.Write:
			err = r.measureIndexing(ctx, name, indexes)
		default:
			err = r.measureQueries(ctx, name, indexes)
		}
	}
	return err
}

// buildIndex writes the documents before it creates their index, so that the footprint is that of the index alone.
func (r *run) buildIndex(ctx context.Context, s *side, x *search.Index, label string) (f report.Footprint, err error) {
	write := func() error {
		_, err := r.measureRound(ctx, s, x.Writer(1), workload.Workload{}, drive.Limit{}, "writing to")
		return err
	}
	baseline := func() error { return r.measureBefore(ctx, s, &f, label) }
	index := func() error { return r.progress.during(label+": indexing", func() error { return x.Create(ctx) }) }
	steps := []func() error{write, baseline, index}
	if x.IsDictionary() { // It is its own index.
		steps = []func() error{baseline, write}
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return f, err
		}
	}
	err = r.measureAfter(ctx, s, &f, label)
	return f, err
}

// measureIndexing empties the indexes, and writes an equal share of the documents in each round.
func (r *run) measureIndexing(ctx context.Context, name string, indexes []*search.Index) error {
	var sessions []drive.Session
	for _, x := range indexes {
		if err := x.Drop(); err != nil {
			return err
		}
		if err := x.Create(ctx); err != nil {
			return err
		}
		sessions = append(sessions, x.Writer(r.cfg.Warmup+r.cfg.Rounds))
	}
	return r.measureSearchRow(ctx, name, sessions, make([]report.Search, len(indexes)))
}

func (r *run) measureQueries(ctx context.Context, name string, indexes []*search.Index) (err error) {
	sessions, results := make([]drive.Session, len(indexes)), make([]report.Search, len(indexes))
	for i, x := range indexes {
		sessions[i] = x.Reader(name)
		if results[i].Matches, results[i].Recall, err = x.Evaluate(ctx, name); err != nil {
			return fmt.Errorf("%s on the %s: %w", name, r.sides[i].Name, err)
		}
	}
	return r.measureSearchRow(ctx, name, sessions, results)
}

func (r *run) measureSearchRow(
	ctx context.Context, name string, sessions []drive.Session, results []report.Search,
) error {
	begin := time.Now()
	row, err := r.measureRounds(ctx, sessions, workload.Workload{Name: name}, 1)
	if err != nil {
		return err
	}
	row.Target.Search = &results[0]
	for i := range row.Peers {
		row.Peers[i].Search = &results[i+1]
	}
	r.addRow(row, begin)
	return nil
}
