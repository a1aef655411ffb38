package metrics

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"os"
	"testing"
)

var updateChart = flag.Bool("update-chart", false, "rewrite the Helm chart's copies of the rules and the dashboard")

func TestChartHasCurrentFiles(t *testing.T) {
	var rules, indented, dashboard bytes.Buffer
	if err := errors.Join(Rules(&rules), Dashboard(&indented), json.Compact(&dashboard, indented.Bytes())); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string][]byte{"rules.yaml": rules.Bytes(), "dashboard.json": dashboard.Bytes()} {
		path := "../../../cmd/package/chart/generated/" + name
		if *updateChart {
			if err := os.WriteFile(path, want, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s is out of date (%v); run this test with -update-chart", path, err)
		}
	}
}
