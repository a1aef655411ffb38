package search

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// These are the workloads that query the text corpus. A search returns its first ten documents.
const (
	oneTag      = "FT-TAG"
	twoWords    = "FT-WORDS"
	commonWord  = "FT-COMMON"
	highlighted = "FT-HIGHLIGHT"
	sortedRange = "FT-RANGE"
	groupBy     = "FT-GROUPBY"
)

const (
	// frequentWord occurs in about one in every frequentEvery of WordNet's definitions.
	frequentWord, frequentEvery = "used", 23
	// rangeWidth selects about a hundred documents.
	rangeWidth = 10_000
)

// stopWords are those of a default index.
var stopWords = strings.Fields("a an and are as at be but by for if in into is it no not of on or such that the " +
	"their then there these they this to was will with")

// definition is an entry of a dictionary.
type definition struct {
	word, class, gloss string
	offset             int
}

func loadText(o Options, seed uint64) (*Corpus, error) {
	r := rand.New(rand.NewPCG(seed, 0))
	if o.WordNet == "" {
		return textCorpus(generateDefinitions(o.Documents, r), r), nil
	}
	all, err := readWordNet(o.WordNet)
	if err != nil {
		return nil, fmt.Errorf("--wordnet: %w", err)
	}
	return textCorpus(all[:min(len(all), o.Documents)], r), nil
}

func textCorpus(all []definition, r *rand.Rand) *Corpus {
	c := &Corpus{schema: "word TAG class TAG SORTABLE offset NUMERIC SORTABLE gloss TEXT NOSTEM"}
	for _, d := range all {
		c.addDocument("word", d.word, "class", d.class, "offset", strconv.Itoa(d.offset), "gloss", d.gloss)
	}
	c.queries = map[string][]query{groupBy: {newQuery("FT.AGGREGATE", "*", "GROUPBY 1 @class REDUCE COUNT 0 AS n")}}
	add := func(workload, text, options string) {
		c.queries[workload] = append(c.queries[workload], newQuery("FT.SEARCH", text, options))
	}
	add(commonWord, frequentWord, "VERBATIM")
	for range queryCount {
		d := all[r.IntN(len(all))]
		add(oneTag, "@word:{$word}", "PARAMS 2 word "+d.word)
		add(twoWords, firstWords(d.gloss, 2), "VERBATIM")
		add(highlighted, firstWords(d.gloss, 2), "VERBATIM SUMMARIZE FIELDS 1 gloss HIGHLIGHT")
		add(sortedRange, fmt.Sprintf("@offset:[%d %d]", d.offset, d.offset+rangeWidth), "SORTBY offset")
	}
	return c
}

// firstWords returns up to n words of a text that are not stop words.
func firstWords(text string, n int) string {
	words := strings.FieldsFunc(strings.ToLower(text), func(c rune) bool { return !unicode.IsLetter(c) })
	words = slices.DeleteFunc(words, func(word string) bool { return slices.Contains(stopWords, word) })
	return strings.Join(words[:min(len(words), n)], " ")
}

// generateDefinitions imitates the proportions of WordNet. The frequencies of the words follow Zipf's law.
func generateDefinitions(n int, r *rand.Rand) []definition {
	const vocabulary, classes, minWords, maxWords, offsetStep = 60_000, 45, 3, 15, 100
	ranks := rand.NewZipf(r, 1.1, 20, vocabulary)
	all := make([]definition, n)
	for i := range all {
		words := make([]string, minWords+r.IntN(maxWords-minWords+1))
		for j := range words {
			words[j] = spell(ranks.Uint64())
		}
		if i%frequentEvery == 0 {
			words = append(words, frequentWord)
		}
		all[i] = definition{
			word: spell(r.Uint64N(uint64(n))), class: spell(r.Uint64N(classes)), gloss: strings.Join(words, " "),
			offset: i * offsetStep,
		}
	}
	return all
}

// spell returns a different word for each number.
func spell(n uint64) string {
	return "wo" + strings.Map(func(digit rune) rune { return digit - '0' + 'a' }, strconv.FormatUint(n, 10))
}

// readWordNet reads the data files of WordNet 3, whose format the manual page wndb(5WN) describes.
func readWordNet(dir string) (all []definition, err error) {
	for _, name := range []string{"data.noun", "data.verb", "data.adj", "data.adv"} {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return nil, err
		}
		for line := range strings.Lines(string(text)) {
			if line[0] == ' ' { // The license is indented.
				continue
			}
			head, gloss, _ := strings.Cut(line, "|")
			d, unused := definition{gloss: strings.TrimSpace(gloss)}, ""
			_, err := fmt.Sscanf(head, "%d %s %s %s %s", &d.offset, &d.class, &unused, &unused, &d.word)
			if err != nil {
				return nil, fmt.Errorf("%s has the invalid line %.40q: %w", name, line, err)
			}
			all = append(all, d)
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("the files in %s have no definitions", dir)
	}
	return all, nil
}
