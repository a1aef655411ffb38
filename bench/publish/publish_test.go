package main

import (
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/load/report"
)

func TestResumeRefusesAnotherOrigin(t *testing.T) {
	path, here := filepath.Join(t.TempDir(), "results.json"), origin{Commit: "a", Host: "x"}
	saved, err := resume(path, here)
	if err != nil {
		t.Fatal(err)
	}
	saved.Runs["memory"] = result{Seconds: 7}
	if err := saved.save(path); err != nil {
		t.Fatal(err)
	}
	if got, err := resume(path, here); err != nil || !reflect.DeepEqual(got, saved) {
		t.Errorf("resumed with %+v, %v", got, err)
	}
	for _, other := range []origin{
		{Commit: "b", Host: "x"}, {Commit: "a", Host: "y"}, {Commit: "a", Host: "x", Smoke: true},
	} {
		if _, err := resume(path, other); err == nil {
			t.Errorf("resumed as %+v", other)
		}
	}
}

func TestPendingRuns(t *testing.T) {
	saved := &results{Runs: map[string]result{}}
	for _, r := range saved.pending(options{}, nil) {
		if _, ok := saved.Runs[r.name]; ok {
			t.Errorf("two runs are named %s", r.name)
		}
		saved.Runs[r.name] = result{MissingModule: r.module}
	}
	delete(saved.Runs, "loops")
	for want, runs := range map[string][]run{
		"loops":  saved.pending(options{}, nil),
		"memory": saved.pending(options{again: true}, []string{"memory"}),
		"json":   saved.pending(options{modules: map[string]string{"json": "/json.so"}}, []string{"modules"}),
	} {
		if len(runs) != 1 || runs[0].name != want {
			t.Errorf("got %v, want only %s", runs, want)
		}
	}
}

func TestTablesShowLossesAndMissingPeers(t *testing.T) {
	var measured report.Report
	for load, cpu := range map[string]float64{"GET": 1, "MEMORY USAGE key": 3, setup("key", ""): 9} {
		row := report.NewRow(load, 1, []report.Round{{CPUMicros: cpu}})
		row.Add("Redis 8.8.0", []report.Round{{CPUMicros: 2}})
		measured.Rows = append(measured.Rows, row)
	}
	saved := &results{Runs: map[string]result{
		"a/1": {Entries: benchEntries(measured, []string{"redis"})}, "ab": {MissingModule: "bloom"},
	}}
	for set, want := range map[string]string{
		"a": "| Load | / Redis |\n|---|---:|\n| MEMORY USAGE | **1.50** |\n\n" +
			"The ratio is at most 0.50 for GET.\n",
		"ab": "Not measured, because Redis's `bloom` module was not available.\n",
	} {
		if got, err := saved.markdown(losses("Load", againstRedis, set)); got != want || err != nil {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
	if _, err := saved.markdown(losses("Load", []selector{{peer: "valkey"}}, "a")); err == nil {
		t.Error("a column without results was accepted")
	}
}

func TestPageMustHaveExactlyTheGeneratedBlocks(t *testing.T) {
	const page = "before\n<!--generated:a-->\n\nold\n\n<!--end-->\nafter\n"
	got, err := replaceBlocks(page, map[string]string{"a": "new\n"})
	if got != strings.Replace(page, "old", "new", 1) || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
	for _, blocks := range []map[string]string{{}, {"a": "", "b": ""}} {
		if _, err := replaceBlocks(page, blocks); err == nil {
			t.Errorf("the blocks %v were accepted", blocks)
		}
	}
}
