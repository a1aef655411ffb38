package upstream

import "testing"

func TestOldSourcesAreNotBlockedByConfiguration(t *testing.T) {
	for version, want := range map[string]bool{"5.0.14": true, "6.2.6": true, "7.0.0": false, "10.0.0": false} {
		if got := (&Source{Product: "Redis", Version: version}).scriptsIgnoreWriteBlock(); got != want {
			t.Errorf("Redis %s: got %t, want %t", version, got, want)
		}
	}
}
