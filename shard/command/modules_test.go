package command

import (
	"bytes"
	"testing"
)

func TestUnknownCommandNamesMissingModule(t *testing.T) {
	table, err := NewTable()
	if err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string]string{
		"FT.INFO k": "ERR unknown command 'FT.INFO', with args beginning with: 'k' " +
			"(Troupe does not support search, and cannot load modules)",
		"ft._list":  "ERR unknown command 'ft._list' (Troupe does not support search, and cannot load modules)",
		"TS":        "ERR unknown command 'TS'",
		"other.set": "ERR unknown command 'other.set'",
	} {
		if _, got := table.Resolve(bytes.Fields([]byte(line))); string(got) != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}
