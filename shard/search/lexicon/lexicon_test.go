package lexicon

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/troupedb/troupe/shard/keyspace"
)

func split(s string) [][]byte { return bytes.Fields([]byte(s)) }

// example returns a table with the indexes i and ii, which both have synonyms, and the dictionary i.
func example() (table *keyspace.Definitions) {
	table = table.With(keyspace.IndexDefinition, "i", "x").With(keyspace.IndexDefinition, "ii", "x")
	for _, line := range []string{"i trees Oak ash", "i Dust SKIPINITIALSCAN ash soot", "ii trees elm"} {
		args := split(line)
		table, _ = SynonymsOf(table, string(args[0])).Add(ParseUpdate(args[1:]))
	}
	table, _, _ = DictionaryOf(table, "i").Add(split("Oak oak"))
	return table
}

func TestSynonyms(t *testing.T) {
	s := SynonymsOf(example(), "i")
	got := fmt.Sprint(s.Groups("ash"), s.Words("trees"), s.Words("dust"), s.All(),
		SynonymsOf(s.Drop(), "i").All(), SynonymsOf(s.Drop(), "ii").All(), Validate(s.table), Validate(s.Drop()))
	const want = "[Dust trees] [ash oak] [] map[ash:[Dust trees] oak:[trees] soot:[Dust]] " +
		"map[] map[elm:[trees]] <nil> <nil>"
	if got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestDictionaryAgreesWithSet(t *testing.T) {
	table, model, random := example(), map[string]bool{}, rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		word, edit, before := strconv.Itoa(random.IntN(600)), Dictionary.Add, len(model)
		model[word] = true
		if random.IntN(2) == 0 {
			edit = Dictionary.Delete
			delete(model, word)
		}
		next, n, err := edit(DictionaryOf(table, "d"), split(word+" "+word))
		if err != nil || n != max(len(model)-before, before-len(model)) || (n == 0) != (next == table) {
			t.Fatalf("%s: got %d, %v", word, n, err)
		}
		table = next
	}
	got, err := slices.Sorted(DictionaryOf(table, "d").Words), Validate(table)
	if err != nil || !slices.Equal(got, slices.Sorted(maps.Keys(model))) {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestCapacity(t *testing.T) {
	var words [][]byte
	for i := range 110_000 {
		words = append(words, fmt.Appendf(nil, "%08d", i))
	}
	full, _, err := DictionaryOf(nil, "words").Add(words[:100_000])
	if err != nil {
		t.Fatal(err)
	}
	next, _, _ := DictionaryOf(full, "words").Add(split("more"))
	if size := len(full.Diff(next)); size > 5<<10 {
		t.Errorf("adding a word logs %d bytes", size)
	}
	if _, _, err := DictionaryOf(full, "words").Add(words[100_000:]); err != keyspace.ErrDefinitionsTooLarge {
		t.Errorf("too many words: got %v", err)
	}
	groups := map[string][]string{}
	for i, word := range words[:30_000] {
		groups[string(word)] = []string{fmt.Sprintf("%06d", i/3)}
	}
	if _, err := SynonymsOf(nil, "index").Add(groups); err != nil {
		t.Error(err)
	}
	if _, err := SynonymsOf(nil, "index").Add(ParseUpdate(words[:1500])); err != nil {
		t.Error(err)
	}
	if _, err := SynonymsOf(nil, "index").Add(ParseUpdate(words[:2000])); err != errBucketTooLarge {
		t.Errorf("a huge group: got %v", err)
	}
	words[0] = make([]byte, 100_000)
	if _, err := SynonymsOf(nil, "index").Add(ParseUpdate(words)); err != keyspace.ErrDefinitionsTooLarge {
		t.Errorf("a group with a long name: got %v", err)
	}
}

// FuzzValidate checks that a table with a forged definition is valid only if commands can reproduce it.
func FuzzValidate(f *testing.F) {
	for _, role := range []role{dictionaryWords, groupsByWord, wordsByGroup, 'x'} {
		for _, value := range []string{"\x01a\x00", "\x01a", "\x01a\x01b", "\x01b\x00", "\x01a\x00\x01a\x00", "\xff"} {
			name := relation{role: role, owner: "i"}.name(bucketOf("a"))
			f.Add(byte(dictionaryWords), name, value)
			f.Add(byte(groupsByWord), name, value)
			f.Add(byte(role), name[:1], value)
		}
	}
	f.Fuzz(func(t *testing.T, r byte, name, value string) {
		forged := example().With(role(r).kind(), name, value)
		if value == "" || Validate(forged) != nil {
			return
		}
		rebuilt := forged.Without(role(r).kind(), name)
		_, _, owner := parseName(name)
		rebuilt, _ = SynonymsOf(rebuilt, owner).Add(SynonymsOf(forged, owner).All())
		for word := range DictionaryOf(forged, owner).Words {
			rebuilt, _, _ = DictionaryOf(rebuilt, owner).Add([][]byte{[]byte(word)})
		}
		if rebuilt.Digest() != forged.Digest() {
			t.Error("the definition is accepted")
		}
	})
}

func TestSynonymsNeedTheirIndex(t *testing.T) {
	if Validate(example().Without(keyspace.IndexDefinition, "ii")) == nil {
		t.Error("the table is accepted")
	}
}

func TestChanges(t *testing.T) {
	from := example()
	to, _ := SynonymsOf(SynonymsOf(from, "ii").Drop(), "i").Add(ParseUpdate(split("trees oak yew SkipInitialScan")))
	to, _, _ = DictionaryOf(to, "i").Delete(split("Oak"))
	to, _, _ = DictionaryOf(to, "new").Add(split("fir"))
	got := fmt.Sprint(LosingSynonyms(from, to), DictionaryNames(to))
	emit := func(name string, args ...[]byte) { got += fmt.Sprintf(" %s%s", name, args) }
	DictionaryChanges(from, to, emit)
	SynonymChanges(from, to, emit)
	const want = "map[ii:true] [i new] FT.DICTDEL[i Oak] FT.DICTADD[new fir] " +
		"FT.SYNUPDATE[i trees SKIPINITIALSCAN skipinitialscan yew]"
	if got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
