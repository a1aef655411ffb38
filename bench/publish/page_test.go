package main

import (
	"os"
	"testing"
)

func TestPageAndChartsMatchTheResults(t *testing.T) {
	t.Chdir("../..")
	saved, err := readJSON[results](resultsPath)
	if err != nil {
		t.Fatal(err)
	}
	if saved.Origin.Smoke {
		t.Errorf("%s is from a smoke test", resultsPath)
	}
	page, err := os.ReadFile(pagePath)
	if err != nil {
		t.Fatal(err)
	}
	files, err := saved.render(string(page))
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range files {
		if got, err := os.ReadFile(path); err != nil || string(got) != want {
			t.Errorf("%s does not match the results; run: go run ./bench/publish draw", path)
		}
	}
}
