package spelling

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/text"
	"github.com/troupedb/troupe/shard/search/work"
)

// result holds the findings of all parts about one term.
type result struct {
	word       string
	isCorrect  bool
	candidates map[string]candidate
}

type candidate struct {
	documents              int
	inFields, inDictionary bool
}

// These are the costs of a finding, apart from the memory of its word.
const findingBytes, findingWork = 96, 4

type suggestion struct {
	word, lower string
	score       float64 // the fraction of all documents that have the word
}

func (c *check) Coordinate(parts call.Parts, budget *work.Budget, out *reply.Writer) error {
	requests := slices.Repeat([][]byte{[]byte(readIndex)}, parts.Len())
	requests[0] = []byte(readAll)
	responses, err := parts.Round(requests)
	results, documents := make([]result, len(c.terms)), 0
	for i, t := range c.terms {
		results[i].word = t.word
	}
	for i := 0; i < len(responses) && err == nil; i++ {
		d := call.Decoder{Rest: responses[i]}
		documents += d.Int()
		err = addFindings(results, &d, budget)
	}
	if err != nil {
		return err
	}
	return writeResults(out, slices.DeleteFunc(results, func(r result) bool { return r.isCorrect }), documents, budget)
}

func addFindings(results []result, d *call.Decoder, budget *work.Budget) error {
	for len(d.Rest) > 0 {
		position, kind, word, documents := d.Int(), findingKind(d.Int()), string(d.Bytes()), d.Int()
		if position >= len(results) {
			return call.ErrMalformed
		}
		if err := cmp.Or(budget.Reserve(findingBytes+len(word)), budget.Spend(findingWork)); err != nil {
			return err
		}
		results[position].add(kind, word, documents)
	}
	return d.Err
}

func (r *result) add(kind findingKind, word string, documents int) {
	if kind == correctTerm {
		r.isCorrect = true
		return
	}
	if r.candidates == nil {
		r.candidates = map[string]candidate{}
	}
	c := r.candidates[word]
	c.documents += documents
	c.inFields, c.inDictionary = c.inFields || kind == wordInFields, c.inDictionary || kind == wordInDictionary
	r.candidates[word] = c
}

// suggestions returns the best suggestion first, given the number of all documents.
func (r *result) suggestions(documents int, budget *work.Budget) (list []suggestion, _ error) {
	for word, c := range r.candidates {
		if c.inFields {
			list = append(list, suggestion{word, text.Lower(word), float64(c.documents) / float64(documents)})
		} else if c.inDictionary {
			list = append(list, suggestion{word, text.Lower(word), 0})
		}
	}
	return list, work.Sort(budget, list, func(a, b suggestion) (order, cost int) {
		return cmp.Or(cmp.Compare(b.score, a.score), cmp.Compare(a.lower, b.lower), cmp.Compare(a.word, b.word)), 1
	})
}

func writeResults(out *reply.Writer, results []result, documents int, budget *work.Budget) error {
	write := writeTermRESP2
	if out.Proto == reply.RESP3 {
		write = writeTermRESP3
		out.Map(1)
		out.Simple("results")
		out.Map(len(results))
	} else {
		out.Array(len(results))
	}
	for _, r := range results {
		list, err := r.suggestions(documents, budget)
		if err != nil {
			return err
		}
		write(out, r.word, list)
	}
	return nil
}

func writeTermRESP2(out *reply.Writer, word string, list []suggestion) {
	out.Array(3)
	out.Simple("TERM")
	out.BulkString(word)
	out.Array(len(list))
	for _, s := range list {
		out.Array(2)
		out.Double(s.score)
		out.BulkString(s.word)
	}
}

func writeTermRESP3(out *reply.Writer, word string, list []suggestion) {
	out.BulkString(word)
	out.Array(len(list))
	for _, s := range list {
		out.Map(1)
		out.BulkString(s.word)
		out.Double(s.score)
	}
}
