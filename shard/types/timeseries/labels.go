package timeseries

import (
	"encoding/binary"
	"slices"
	"unsafe"

	"github.com/troupedb/troupe/shard/keyspace"
)

// Label is a name and a value by which queries find a series.
type Label = keyspace.Label

// The limits on the number of labels of a series, and on their memory.
const maxLabels, maxLabelsBytes = 10_000, 1 << 20

// setLabels replaces the labels, and retains its argument.
func (s *Series) setLabels(labels []Label) {
	s.ks.WillSetPart(s, labelsName)
	s.charge(labelsBytes(labels) - labelsBytes(s.Labels()))
	s.ks.SetLabels(s, labels)
}

func labelsBytes(labels []Label) (n int) {
	for _, l := range labels {
		n += int(unsafe.Sizeof(l)) + len(l.Name) + len(l.Value)
	}
	return n
}

// appendLabels appends the names and values, each after its length.
func appendLabels(dst []byte, labels []Label) []byte {
	for _, l := range labels {
		dst = append(binary.AppendUvarint(dst, uint64(len(l.Name))), l.Name...)
		dst = append(binary.AppendUvarint(dst, uint64(len(l.Value))), l.Value...)
	}
	return dst
}

func decodeLabels(val []byte) (labels []Label, ok bool) {
	for len(val) > 0 && len(labels) < maxLabels {
		var pair [2]string
		for i := range pair {
			length, n := binary.Uvarint(val)
			if n <= 0 || length > uint64(len(val)-n) {
				return nil, false
			}
			pair[i], val = string(val[n:][:length]), val[n:][length:]
		}
		labels = append(labels, Label{Name: pair[0], Value: pair[1]})
	}
	return slices.Clone(labels), len(val) == 0 && labelsBytes(labels) <= maxLabelsBytes
}
