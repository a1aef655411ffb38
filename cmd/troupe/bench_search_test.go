package main

import (
	"regexp"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
)

func TestBenchSearch(t *testing.T) {
	slowtest.BeforeMerge(t)
	out, err := runTinyBench(t, "--target-cluster 1 --workloads search --documents 230 --vectors 300 --settle 0s")
	if err != nil {
		t.Fatalf("error %v, output: %s", err, out)
	}
	for _, want := range []string{
		`FT-COMMON target 10.0 - `, `FT-KNN target 10.0 (0.9\d\d|1.000) `,
		`FT-HSET-VEC target - - \d`, `text 230 target`, `FT-WITHIN target [1-9]`,
		`FT-SUG-FUZZY target [1-5]\.\d\d - `, `suggest 230 target`,
	} {
		if !regexp.MustCompile(want).MatchString(out) {
			t.Errorf("nothing matches %q in: %s", want, out)
		}
	}
}
