package auth

import (
	"fmt"
	"testing"
	"time"
)

func TestLoginLimiterBlocksByAddress(t *testing.T) {
	var limiter LoginLimiter
	now := time.Now()
	for _, remote := range []string{"10.0.0.1:1", "[::ffff:10.0.0.1]:2", "[2001:db8::1]:1", "[2001:db8::2]:1"} {
		limiter.RecordFailure(remote, "u", remote, 2, now)
	}
	for remote, want := range map[string]bool{
		"10.0.0.1:3": true, "10.0.0.2:1": false, "[2001:db8::3]:1": true, "[2001:db8:1::1]:1": false,
		"/socket:0": false,
	} {
		if limiter.Blocked(remote, 2, now) != want || limiter.Blocked(remote, 2, now.Add(failureWindow)) {
			t.Errorf("%s: want blocked = %v, and unblocked after a minute", remote, want)
		}
	}
	for i := range maxAddresses + 10 {
		limiter.RecordFailure(fmt.Sprintf("10.1.%d.%d:1", i/256, i%256), "u", "p", 2, now)
	}
	if len(limiter.byAddress) > maxAddresses {
		t.Errorf("%d addresses are tracked, want at most maxAddresses", len(limiter.byAddress))
	}
}

// If a concurrent attempt reaches the limit while a password is being verified, the result of that verification must
// not be revealed.
func TestOverlappingAttemptsCannotExceedTheLimit(t *testing.T) {
	const remote = "127.0.0.1:1"
	for _, correct := range []bool{false, true} {
		var limiter LoginLimiter
		now := time.Now()
		blocked := limiter.Check(remote, "u", "first", 1, now, func() bool {
			if limiter.Check(remote, "u", "second", 1, now, func() bool { return false }) {
				t.Error("the attempt that reached the limit was blocked")
			}
			return correct
		})
		if !blocked {
			t.Errorf("an attempt beyond the limit was not blocked (correct password: %v)", correct)
		}
	}
}
