package schema

import (
	"bytes"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/reply"
)

func parseLine(line string) (*Index, error) { return Parse(bytes.Split([]byte(line), []byte(" "))) }

// FuzzParse checks that every valid definition survives its encoding.
func FuzzParse(f *testing.F) {
	const vector = " TYPE FLOAT16 DIM 3 DISTANCE_METRIC IP"
	for _, seed := range []string{
		"i PREFIX 2 a  LANGUAGE Dutch SCORE 0.5 STOPWORDS 3 b A a NOOFFSETS NOFIELDS NOFREQS SCHEMA t TEXT",
		"i SCORE_FIELD $.s LANGUAGE_FIELD l PAYLOAD_FIELD p ON JSON STOPWORDS 0 SCHEMA $.a[?(@.b>1)] AS a TAG SORTABLE",
		"i SCHEMA t TEXT NOSTEM WEIGHT 2 INDEXEMPTY SORTABLE UNF NOINDEX NOSTEM TAG SEPARATOR ; CASESENSITIVE",
		"i MAXTEXTFIELDS SCHEMA n NUMERIC INDEXMISSING SORTABLE g GEO v VECTOR FLAT 8 BLOCK_SIZE 1" + vector,
		"i SCHEMA v VECTOR HNSW 10 M 3 EPSILON 0.5" + vector + " INDEXMISSING",
		"i SCHEMA v VECTOR SVS-VAMANA 12 GRAPH_MAX_DEGREE 5 COMPRESSION LeanVec4x8 REDUCE 2" + vector,
		// The names of these fields would be options if the options before them were in another order.
		"i SCHEMA t TEXT NOINDEX SORTABLE UNF UNF TEXT SORTABLE NOINDEX WEIGHT NUMERIC",
		"i SCHEMA t TEXT SORTABLE NOINDEX UNF GEO INDEXMISSING INDEXMISSING GEO",
	} {
		if _, err := parseLine(seed); err != nil {
			f.Fatalf("%s: %v", seed, err)
		}
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, line string) {
		_, _ = Decode(line) // It must not panic.
		x, err := parseLine(line)
		if err != nil {
			if text, ok := err.(reply.Error); !ok || strings.ContainsAny(string(text), "\r\n") {
				t.Fatalf("%#v is not a valid reply", err)
			}
			return
		}
		x.ID = 1 << 60
		if decoded, err := Decode(x.Encode()); err != nil || !reflect.DeepEqual(decoded, x) {
			t.Fatalf("%q became %+v (%v), want %+v", x.Encode(), decoded, err, x)
		}
	})
}

func TestLimitsAndUnsupportedOptions(t *testing.T) {
	numbered := func(format string, n int) (words string) {
		for i := range n {
			words += fmt.Sprintf(format, i)
		}
		return words
	}
	for _, c := range [][2]string{
		{"SCHEMA" + numbered(" f%d TEXT", MaxTextFields+1), "limited to 128 TEXT fields"},
		{"SCHEMA" + numbered(" f%d TAG", MaxFields+1), "limited to 1024 fields"},
		{"PREFIX 1025" + numbered(" %d", 1025) + " SCHEMA", "limited to 1024 prefixes"},
		{"STOPWORDS 1025" + numbered(" %d", 1025) + " SCHEMA", "limited to 1024 stop words"},
		{strings.Repeat("x", MaxBytes), "limited to 1048576 bytes"},
		{"SCHEMA v VECTOR FLAT 2 DIM 32769", "outside acceptable bounds"},
		{"TEMPORARY 1", "ERR TEMPORARY is not supported"},
		{"FILTER 1" + numbered("&&@f%d", maxFilterInputs+1) + " SCHEMA t TEXT", "limited to 128 fields"},
		{"LANGUAGE Chinese", "ERR LANGUAGE chinese is not supported"},
		{"SCHEMA t TEXT PHONETIC", "PHONETIC requires an argument"},
	} {
		if _, err := parseLine("i " + c[0]); err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%.50s: got %v, want %s", c[0], err, c[1])
		}
	}
}
