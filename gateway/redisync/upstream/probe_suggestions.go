package upstream

import (
	"maps"
	"strings"

	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
)

const typeSuggestions = "trietype0"

type suggestion struct {
	text, payload string
	score         float64
}

// sameSuggestions compares two replies to DUMP, which list the entries in different orders.
func sameSuggestions(source, local []client.Value) bool {
	a, b := suggestionsIn(source[0].Text), suggestionsIn(local[0].Text)
	return a != nil && b != nil && maps.Equal(a, b) || source[0].Nil && local[0].Nil
}

// suggestionsIn returns the entries in the payload of a suggestion dictionary, or nil if it is not one.
func suggestionsIn(payload []byte) map[suggestion]bool {
	d := codec.NewPayloadDecoder(payload, 0, false)
	if d.Byte() != codec.TypeModule || codec.ModuleName(d.Length()) != typeSuggestions {
		return nil
	}
	readString := func() string { // The last byte is not part of the string.
		s := d.ModuleText()
		return string(s[:max(len(s)-1, 0)])
	}
	all := map[suggestion]bool{}
	for n := d.ModuleNumber(); n > 0 && d.Err() == nil; n-- {
		all[suggestion{text: asModuleStores(readString()), score: d.ModuleDouble(), payload: readString()}] = true
	}
	if d.Err() != nil {
		return nil
	}
	return all
}

// asModuleStores returns what RediSearch keeps of a text: 16 bits of each character, up to the first zero. The cluster
// has the whole text if it has received the command that added it.
func asModuleStores(text string) string {
	text, _, _ = strings.Cut(strings.Map(func(r rune) rune { return rune(uint16(r)) }, text), "\x00")
	return text
}
