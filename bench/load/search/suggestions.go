package search

import (
	"math/rand/v2"
	"strconv"
)

// These are the workloads that ask a suggestion dictionary for five completions.
const (
	shortPrefix = "FT-SUG-SHORT" // of one or two letters
	longPrefix  = "FT-SUG"       // of three to six letters
	fuzzyPrefix = "FT-SUG-FUZZY" // likewise
)

// loadSuggestions generates one dictionary, whose strings are two random words.
func loadSuggestions(o Options, seed uint64) (*Corpus, error) {
	const maxScore = 1000
	r, c := rand.New(rand.NewPCG(seed, 0)), &Corpus{queries: map[string][]query{}}
	texts := make([]string, o.Documents)
	for i := range texts {
		texts[i] = randomWord(r) + " " + randomWord(r)
		c.documents = append(c.documents, []string{"FT.SUGADD", key(0), texts[i], strconv.Itoa(1 + r.IntN(maxScore))})
	}
	add := func(workload string, args ...string) {
		c.queries[workload] = append(c.queries[workload], query{args: append([]string{"FT.SUGGET", key(0)}, args...)})
	}
	for i := range queryCount {
		text := texts[r.IntN(len(texts))]
		add(shortPrefix, text[:1+i%2])
		add(longPrefix, text[:3+i%4])
		add(fuzzyPrefix, text[:3+i%4], "FUZZY")
	}
	return c, nil
}

// randomWord returns two to four syllables of two letters each.
func randomWord(r *rand.Rand) string {
	const consonants, vowels = "bcdfghjklmnprstvwz", "aeiou"
	var word []byte
	for range 2 + r.IntN(3) {
		word = append(word, consonants[r.IntN(len(consonants))], vowels[r.IntN(len(vowels))])
	}
	return string(word)
}
