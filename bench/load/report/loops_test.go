package report

import (
	"strings"
	"testing"
)

func TestLoopsTableIgnoresRoundsWithStarvedControl(t *testing.T) {
	idle := LoopsRound{Throughput{1e6, 1}, Throughput{1.5e6, 1.9}, Throughput{1.8e6, 1.7}}
	busy := LoopsRound{Throughput{1e5, 0.1}, Throughput{9e5, 1}, Throughput{9e5, 1.69}}
	r := Loops{Loops: 2, Rows: []LoopsRow{{"GET", []LoopsRound{busy, idle, busy}}, {"SET", []LoopsRound{busy}}}}
	var table strings.Builder
	if err := r.WriteTable(&table); err != nil {
		t.Fatal(err)
	}
	got := strings.Join(strings.Fields(table.String()), " ")
	if want := "GET 1.00M 1.50 1.90 1.80 1.69 1 of 3 SET - - - - 1.69 0 of 1"; !strings.Contains(got, want) {
		t.Errorf("the table lacks %q:\n%s", want, &table)
	}
}
