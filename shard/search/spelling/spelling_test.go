package spelling

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/call/calltest"
	"github.com/troupedb/troupe/shard/search/lexicon"
	"github.com/troupedb/troupe/shard/search/schema"
)

func TestRepliesDoNotDependOnParts(t *testing.T) {
	table, _, _ := lexicon.DictionaryOf(nil, "d").Add(calltest.Split(t, "Oat oat oaf"))
	parse := func(def *schema.Index, args [][]byte, env call.Env) (call.Call, error) {
		env.Definitions = table
		return Parse(def, args, env)
	}
	for parts := 1; parts <= 4; parts++ {
		h := calltest.New(t, parts, "i SCHEMA t TEXT u TEXT PHONETIC dm:en")
		h.AddHash("a", "t", "oak")
		h.AddHash("b", "u", "oak oaf")
		h.AddHash("c", "u", "oak oars")
		h.AddHash("d", "t", "elm")
		for args, want := range map[string]string{
			"'elm oa'":                   "[[TERM oa [[0.75 oak] [0.25 oaf]]]]",
			"@t:oa":                      "[[TERM oa [[0.75 oak]]]]",
			"@t:oa TERMS INCLUDE d":      "[[TERM oa [[0.75 oak] [0 oaf] [0 Oat] [0 oat]]]]",
			"'oat OAT' TERMS EXCLUDE d":  "[]",
			"$w PARAMS 2 w el DIALECT 2": "[[TERM el [[0.25 elm]]]]",
			"* TERMS INCLUDE other":      "-Dict does not exist: other",
			strings.Repeat("a|", 60_000) + "a DISTANCE 4 TERMS INCLUDE d TERMS INCLUDE d": "-" +
				string(errTooManySuggestions),
		} {
			if got := h.Do(parse, "FT.SPELLCHECK i "+args); got != want {
				t.Errorf("%.40s in %d parts: got %.200s, want %s", args, parts, got, want)
			}
		}
	}
}
