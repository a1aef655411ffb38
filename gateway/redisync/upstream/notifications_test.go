package upstream

import (
	"strings"
	"testing"
)

// Events that a server causes by itself must not fail a switch, but their keys must be copied.
func TestNotificationsOfWrites(t *testing.T) {
	for events, want := range map[string]int64{
		"set": 1, "del": 1, "expired": 0, "evicted": 0, "hexpired del": 0, "hexpired hset del": 2, "expired del": 1,
	} {
		var c changedKeys
		for event := range strings.FieldsSeq(events) {
			c.observe(3, event, "key")
		}
		if got, keys := c.state().writes, c.take()[3]; got != want || len(keys) != 1 {
			t.Errorf("%s: %d writes and the keys %q, want %d and one key", events, got, keys, want)
		}
	}
}
