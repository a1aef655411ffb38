package upstream

import (
	"encoding/binary"
	"math"
	"testing"

	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
)

// dumpOfSuggestions returns a reply to DUMP whose payloads end with the given extra byte.
func dumpOfSuggestions(extra string, entries ...suggestion) []client.Value {
	var e codec.Encoder
	b := codec.AppendModuleID([]byte{codec.TypeModule}, typeSuggestions, 1)
	b = codec.AppendModuleNumber(b, uint64(len(entries)))
	for _, s := range entries {
		b = append(e.ModuleText(b, []byte(s.text+"\x00")), codec.ModuleDouble)
		b = e.ModuleText(binary.LittleEndian.AppendUint64(b, math.Float64bits(s.score)), []byte(s.payload+extra))
	}
	return []client.Value{{Text: b}}
}

func TestSameSuggestions(t *testing.T) {
	common := suggestion{"a", "", 1}
	source := dumpOfSuggestions("x", suggestion{"\uf600", "p", 2}, common)
	for local, want := range map[suggestion]bool{
		{"\uf600", "p", 2}: true, {"😀", "p", 2}: true,
		{"😁", "p", 2}: false, {"😀", "q", 2}: false, {"😀", "p", 3}: false, common: false,
	} {
		if got := sameSuggestions(source, dumpOfSuggestions("\x00", common, local)); got != want {
			t.Errorf("%v: got %v", local, got)
		}
	}
}
