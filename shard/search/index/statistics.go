package index

import (
	"encoding/binary"
	"errors"
)

// Statistics holds what the scores of one request depend on besides the scored entry. With the sum of the statistics of
// several indexes, scores do not depend on how the documents are divided among them.
type Statistics struct {
	Documents uint64
	Length    uint64 // the sum of the documents' lengths
	// frequencies maps the dictionary key of each term of the request to the number of documents that have it.
	frequencies map[string]uint64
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
