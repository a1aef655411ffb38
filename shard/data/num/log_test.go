package num

import "testing"

// The expected values are those of glibc. On amd64, math.Log is off by one bit for the first four.
func TestLogRoundsCorrectly(t *testing.T) {
	for _, c := range []struct{ x, want float64 }{
		{0.01, -4.605170185988091},
		{0.0003125, -8.070906088787817},
		{7.62939453125e-11, -23.2964275344893},
		{6.25e-13, -28.101024745174282},
		{0.25, -1.3862943611198906},
		{5e-324, -744.4400719213812},
	} {
		if got := Log(c.x); got != c.want {
			t.Errorf("Log(%v) = %v, want %v", c.x, got, c.want)
		}
	}
}
