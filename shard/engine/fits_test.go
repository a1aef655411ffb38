package engine

import "testing"

func TestFits(t *testing.T) {
	const gb = 1 << 30
	var m Memory
	expect := func(most int64) {
		t.Helper()
		if !m.Fits(most) || m.Fits(most+1) {
			t.Errorf("the largest allocation that fits is not %d bytes", most)
		}
	}
	m.SetMachineMemory(8 * gb)
	expect(8 * gb)
	m.SetLimit(4 * gb)
	expect(5 * gb)
	m.Reserve(0, 2*gb)
	expect(3 * gb)
	m.SetMaxServed(gb)
	expect(gb)
}
