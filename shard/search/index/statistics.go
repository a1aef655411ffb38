package index

import (
	"encoding/binary"
	"errors"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/work"
)

// Statistics holds what the scores of one request depend on besides the scored entry. With the sum of the statistics of
// several indexes, scores do not depend on how the documents are divided among them.
type Statistics struct {
	Documents uint64
	Length    uint64 // the sum of the documents' lengths
	// frequencies maps the dictionary key of each term of the request to the number of documents that have it.
	frequencies map[string]uint64
}

// MaxStatisticsBytes limits the size of the terms in one index's statistics, because nodes exchange them in one
// message.
const MaxStatisticsBytes = 2 << 20

const errTooManyTerms reply.Error = "ERR the query matches too many distinct terms to score them. Use longer " +
	"patterns, or SCORER DISMAX."

// Statistics returns the statistics of a view for a request. They include entries that have expired.
func (x *Index) Statistics(req *Request, view View, budget *work.Budget) (Statistics, error) {
	if !req.Scorer.usesStatistics() || req.Limit == 0 {
		return Statistics{}, nil
	}
	stats := Statistics{Documents: view.Entries.GetCardinality(), Length: view.Length}
	s, bytes := x.newSearch(req, view, scoring{scorer: Unscored}, budget), 0
	for _, set := range s.termSets {
		for key, n := range set.documentCounts(s) {
			if n > 0 && stats.frequencies[key] == 0 {
				stats.count(key, n)
				bytes += len(key)
				s.reserve(mapElementBytes)
			}
			if bytes > MaxStatisticsBytes {
				return Statistics{}, errTooManyTerms
			}
		}
	}
	return stats, s.err
}

// Add adds the statistics of other documents.
func (s *Statistics) Add(other Statistics) {
	s.Documents += other.Documents
	s.Length += other.Length
	for key, n := range other.frequencies {
		s.count(key, n)
	}
}

func (s *Statistics) count(key string, documents uint64) {
	if s.frequencies == nil {
		s.frequencies = map[string]uint64{}
	}
	s.frequencies[key] += documents
}

// Append appends the encoding that DecodeStatistics reads.
func (s *Statistics) Append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, s.Documents)
	dst = binary.AppendUvarint(dst, s.Length)
	dst = binary.AppendUvarint(dst, uint64(len(s.frequencies)))
	for key, n := range s.frequencies {
		dst = binary.AppendUvarint(dst, n)
		dst = binary.AppendUvarint(dst, uint64(len(key)))
		dst = append(dst, key...)
	}
	return dst
}

var errBadStatistics = errors.New("ERR malformed search statistics")

// DecodeStatistics decodes the statistics at the start of src, and returns the bytes that follow them.
func DecodeStatistics(src []byte) (s Statistics, rest []byte, err error) {
	next := func() uint64 {
		value, n := binary.Uvarint(src)
		if n <= 0 {
			err = errBadStatistics
		}
		src = src[max(n, 0):]
		return value
	}
	s.Documents, s.Length = next(), next()
	for range next() {
		documents, size := next(), next()
		if err != nil || size > uint64(len(src)) {
			return Statistics{}, nil, errBadStatistics
		}
		s.count(string(src[:size]), documents)
		src = src[size:]
	}
	return s, src, err
}
