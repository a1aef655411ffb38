package access

import (
	"fmt"
	"testing"
	"time"
)

func TestAttempts(t *testing.T) {
	var a Attempts
	now := time.Now()
	for _, remote := range []string{"10.0.0.1:1", "[::ffff:10.0.0.1]:2", "[2001:db8::1]:1", "[2001:db8::2]:1"} {
		a.Failed(remote, "u", remote, 2, now)
	}
	for remote, want := range map[string]bool{"10.0.0.1:3": true, "10.0.0.2:1": false, "[2001:db8::3]:1": true, "[2001:db8:1::1]:1": false, "/socket:0": false} {
		if a.Barred(remote, 2, now) != want || a.Barred(remote, 2, now.Add(window)) {
			t.Errorf("%s: want barred %v, for a minute at most", remote, want)
		}
	}
	for i := range maxAddresses + 10 {
		a.Failed(fmt.Sprintf("10.1.%d.%d:1", i/256, i%256), "u", "p", 2, now)
	}
	if len(a.by) > maxAddresses {
		t.Errorf("%d addresses are remembered", len(a.by))
	}
}
