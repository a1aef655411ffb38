package main

import "testing"

func TestCounterDetectsLostAndRepeatedWrites(t *testing.T) {
	for reply, valid := range map[string]bool{"": false, "5": false, "6": true, "7": true, "8": false} {
		c := counter{acknowledged: 5, unknown: 1}
		if err := c.acknowledge(reply); (err == nil) != valid {
			t.Errorf("the reply %q after 5 and one failed attempt: got error %v", reply, err)
		}
	}
}
