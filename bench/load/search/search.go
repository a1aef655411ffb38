// Package search has the workloads of the FT commands. A corpus consists of the documents of one index, and of queries
// for them. It is either generated or read from a public data set.
package search

import (
	"strconv"
	"strings"
)

const (
	indexName = "troupe-bench"
	keyPrefix = "ft:"
	// queryCount is the number of distinct queries of a workload.
	queryCount = 1000
)

// Options chooses the documents.
type Options struct {
	// WordNet and FashionMNIST are the directories of those data sets. If one is empty, similar data is generated.
	WordNet, FashionMNIST string
	// Documents and Vectors are the sizes of the corpora, unless a data set is smaller.
	Documents, Vectors int
}

// Suite is the workloads that share a corpus.
type Suite struct {
	// Name selects all workloads of the suite, and labels the memory of its index.
	Name string
	// Reads names the workloads that send queries, and Write the one that adds the documents to an empty index.
	Reads []string
	Write string
	Load  func(o Options, seed uint64) (*Corpus, error)
}

// Suites returns all suites, in the order in which they run.
func Suites() []Suite {
	return []Suite{
		{"text", []string{oneTag, twoWords, commonWord, highlighted, sortedRange, groupBy}, "FT-HSET", loadText},
		{"vector", []string{nearestEF10, nearestEF40, nearestFiltered}, "FT-HSET-VEC", loadVectors},
		{"suggest", []string{shortPrefix, longPrefix, fuzzyPrefix}, "FT-SUGADD", loadSuggestions},
		{"shape", []string{withinSpherical, withinFlat, containsPoint}, "FT-HSET-SHAPE", loadShapes},
	}
}

// Corpus holds the commands of a suite.
type Corpus struct {
	schema    string     // empty for a suggestion dictionary
	documents [][]string // HSET or FT.SUGADD commands
	queries   map[string][]query
}

type query struct {
	args []string
	// nearest holds the keys that an exact vector search returns. It is nil for other queries.
	nearest []string
}

// Len returns the number of documents.
func (c *Corpus) Len() int { return len(c.documents) }

func key(document int) string { return keyPrefix + strconv.Itoa(document) }

func (c *Corpus) addDocument(fields ...string) {
	c.documents = append(c.documents, append([]string{"HSET", key(c.Len())}, fields...))
}

// newQuery returns a query without a time limit, at which a busy Redis would return a partial result.
func newQuery(command, text, options string) query {
	return query{args: append([]string{command, indexName, text}, strings.Fields(options+" DIALECT 2 TIMEOUT 0")...)}
}
