package schema

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/troupedb/troupe/shard/argbuf"
)

const idBytes = 8

// Encode returns the stored form of x, which is its ID followed by the packed arguments of FT.CREATE for each
// field. Alter therefore only appends to it.
func (x *Index) Encode() string {
	encoded := argbuf.Packed(binary.LittleEndian.AppendUint64(nil, x.ID))
	for _, part := range x.parts() {
		var packed argbuf.Packed
		for _, arg := range part {
			packed = packed.AddOne(arg)
		}
		encoded = encoded.AddOne(packed)
	}
	return string(encoded)
}

var errTruncated = errors.New("the definition of an index is truncated")

// Decode is the inverse of Encode. Its input need not be trusted.
func Decode(encoded string) (*Index, error) {
	packed := argbuf.Packed(encoded)
	if len(packed) < idBytes || !packed[idBytes:].Valid() {
		return nil, errTruncated
	}
	var parts [][][]byte
	for _, part := range packed[idBytes:].Args() {
		if !argbuf.Packed(part).Valid() {
			return nil, errTruncated
		}
		parts = append(parts, argbuf.Packed(part).Args())
	}
	x, err := ParseParts(parts)
	if err != nil {
		return nil, fmt.Errorf("the definition of an index is invalid: %w", err)
	}
	x.ID = binary.LittleEndian.Uint64(packed)
	return x, nil
}

// parts returns the argument of ParseParts that defines the same index, with one part for each field.
func (x *Index) parts() (parts [][][]byte) {
	var a arguments
	a.add(x.Name, "ON", x.KeyType())
	a.addList("PREFIX", x.Prefixes)
	a.addIf(x.Filter.Text != "", "FILTER", x.Filter.Text)
	a.addIf(x.Language != DefaultLanguage, "LANGUAGE", x.Language)
	a.addIf(x.LanguageField != nil, "LANGUAGE_FIELD", x.LanguageField)
	a.addIf(x.Score != 1, "SCORE", x.Score)
	a.addIf(x.ScoreField != nil, "SCORE_FIELD", x.ScoreField)
	a.addIf(x.PayloadField != nil, "PAYLOAD_FIELD", x.PayloadField)
	a = append(a, x.Flags()...)
	a.addIf(x.HasSkipInitialScan, "SKIPINITIALSCAN")
	a.addList("STOPWORDS", x.StopWords)
	a.add("SCHEMA")
	for i := range x.Fields {
		a.addField(&x.Fields[i])
		parts, a = append(parts, a), nil
	}
	return parts
}

// Flags returns the options of x that have no value, in the order of FT.INFO.
func (x *Index) Flags() [][]byte {
	var a arguments
	a.addIf(x.NoFrequencies, "NOFREQS")
	a.addIf(x.NoFields, "NOFIELDS")
	a.addIf(x.NoOffsets, "NOOFFSETS")
	a.addIf(x.NoHighlight, "NOHL")
	a.addIf(x.HasMaxTextFields, "MAXTEXTFIELDS")
	return a
}

type arguments [][]byte

func (a *arguments) add(values ...any) {
	for _, v := range values {
		*a = append(*a, fmt.Append([]byte{}, v))
	}
}

func (a *arguments) addIf(condition bool, values ...any) {
	if condition {
		a.add(values...)
	}
}

func (a *arguments) addList(keyword string, list []string) {
	a.addIf(list != nil, keyword, len(list))
	for _, element := range list {
		a.add(element)
	}
}

func (a *arguments) addField(f *Field) {
	a.add(f.Path)
	a.addIf(f.Name != f.Path.String(), "AS", f.Name)
	a.add(f.Type)
	a.addIf(f.Type == Shape, f.System)
	if f.Type == Vector {
		parameters := f.Vector.parameters()
		a.add(f.Vector.Algorithm, len(parameters))
		*a = append(*a, parameters...)
	}
	a.addIf(f.Type == Text && f.Weight != 1, "WEIGHT", f.Weight)
	a.addIf(f.NoStem, "NOSTEM")
	a.addIf(f.Phonetic != "", "PHONETIC", f.Phonetic)
	a.addIf(f.Separator != 0, "SEPARATOR", string([]byte{f.Separator}))
	a.addIf(f.CaseSensitive, "CASESENSITIVE")
	a.addIf(f.WithSuffixTrie, "WITHSUFFIXTRIE")
	a.addIf(f.IndexEmpty, "INDEXEMPTY")
	a.addIf(f.IndexMissing, "INDEXMISSING")
	a.addIf(f.Sortable, "SORTABLE")
	a.addIf(f.Unnormalized, "UNF")
	a.addIf(f.NoIndex, "NOINDEX")
}

func (v *VectorOptions) parameters() (a arguments) {
	a.add("TYPE", v.ElementName(), "DIM", v.Dim, "DISTANCE_METRIC", v.MetricName())
	a.addIf(v.Algorithm == HNSW, "M", v.M, "EF_CONSTRUCTION", v.EFConstruction, "EF_RUNTIME", v.EFRuntime)
	a.addIf(v.Algorithm == Vamana, "GRAPH_MAX_DEGREE", v.MaxDegree, "CONSTRUCTION_WINDOW_SIZE", v.EFConstruction,
		"SEARCH_WINDOW_SIZE", v.EFRuntime)
	a.addIf(v.Algorithm != Flat, "EPSILON", v.Epsilon)
	a.addIf(v.Compression != "", "COMPRESSION", v.Compression)
	a.addIf(v.TrainingThreshold > 0, "TRAINING_THRESHOLD", v.TrainingThreshold)
	a.addIf(v.ReducedDim > 0, "REDUCE", v.ReducedDim)
	return a
}
