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
		"FT.MGET k": "ERR unknown command 'FT.MGET', with args beginning with: 'k' " +
			"(Troupe does not support this search command)",
		"ft.drop":   "ERR unknown command 'ft.drop' (Troupe does not support this search command)",
		"TS":        "ERR unknown command 'TS'",
		"other.set": "ERR unknown command 'other.set'",
	} {
		if _, got := table.Resolve(bytes.Fields([]byte(line))); string(got) != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}
