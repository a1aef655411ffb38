package upstream

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/gateway/resp/client"
)

func TestSameDocument(t *testing.T) {
	for _, c := range []struct {
		source, local string
		want          bool
	}{
		{`{"a":1,"b":[null]}`, `{"b":[null],"a":1}`, true},
		{`0.30000000000000004`, `0.3`, true},
		{`[0.1]`, `[0.10000000149011612]`, true},
		{`[0.1,0.3333]`, `[0.0999755859375,0.333251953125]`, true},
		{`0.1`, `0.10000000149011612`, false},
		{`[0.1]`, `[0.1000001]`, false},
		{`1700000000.25`, `1700000000.26`, false},
		{`9007199254740993`, `9007199254740992`, false},
		{`[19.13]`, `[19.125]`, true},
		{`[100.2,1001.9]`, `[100.0,1000.0]`, false},
		{`1`, `1.0`, false},
		{`[1,2]`, `[2,1]`, false},
		{`{"a":null}`, `{"b":null}`, false},
		{`"a"`, `{}`, false},
		{`null`, ``, false},
	} {
		source, local := []client.Value{{Text: []byte(c.source)}}, []client.Value{{Text: []byte(c.local)}}
		if got := sameDocument(source, local); got != c.want {
			t.Errorf("%s and %s: got %v", c.source, c.local, got)
		}
	}
}

// parseReplies parses replies that are separated by bars. Each can be read as a string or as an array of its words.
func parseReplies(text string) (replies []client.Value) {
	for part := range strings.SplitSeq(text, "|") {
		v := client.Value{Text: []byte(part)}
		for word := range strings.FieldsSeq(part) {
			v.Elems = append(v.Elems, client.Value{Text: []byte(word)})
		}
		replies = append(replies, v)
	}
	return replies
}

func TestSketchDifferences(t *testing.T) {
	for _, c := range []struct{ keyType, source, local, want string }{
		{typeTDigest, "Observations 1|5|5|nan", "Observations 1|5|5|5", ""},
		{typeTDigest, "Observations 1|5|5|nan", "Observations 1|5|5|0", diffValue},
		{typeTDigest, "Observations 1|5|5|nan", "Observations 1|6|6|6", diffValue},
		{typeTDigest, "Observations 1|5|5|nan", "Observations 0|nan|nan|nan", diffValue},
		{typeTDigest, "Observations 3|5|9|8", "Observations 2|5|9|8", diffLostObservation},
		{typeTDigest, "Observations 3|5|9|8", "Observations 2|5|9|7", diffValue},
		{typeTDigest, "Observations 4|5|9|8", "Observations 2|5|9|8", diffValue},
		{typeTopK, "k 2|a 1 b 1", "k 2|b 1 a 1", ""},
		{typeTopK, "k 2|a 1 b 1", "k 2|a 2 c 1", diffTopK},
		{typeTopK, "k 2|a 1", "k 3|a 1", diffValue},
		{typeTopK, "decay 0.9|a 1", "decay 0.8|a 2", diffValue},
	} {
		p := probe{kind: probeModule, keyType: c.keyType}
		if got := p.difference(parseReplies(c.source), parseReplies(c.local), false, 0); got != c.want {
			t.Errorf("%s and %s: got %q, want %q", c.source, c.local, got, c.want)
		}
	}
}

func TestBatchLimitsWholeValues(t *testing.T) {
	half, huge := probe{kind: probeModule, length: batchBytes / 2}, probe{kind: probeModule, length: 2 * batchBytes}
	for want, queue := range map[int][]probe{
		1: {huge, half}, 2: {half, half, half}, probesPerBatch: make([]probe, probesPerBatch+1),
	} {
		if got := len(nextBatch(queue)); got != want {
			t.Errorf("got %d probes, want %d", got, want)
		}
	}
}

// Without PSYNC, these differences may be changes whose notifications were missed.
func TestToleratedDocumentsAreCopiedAgain(t *testing.T) {
	p := probe{kind: probeModule, keyType: typeJSON}
	for source, local := range map[string]string{
		`[19.13]`: `[19.125]`, `0.3`: `0.30000000000000004`, `{"a":1,"b":2}`: `{"b":2,"a":1}`, `[1.5]`: `[1.5]`,
	} {
		if got := p.mayHideChange(parseReplies(source), parseReplies(local)); got != (source != local) {
			t.Errorf("%s and %s: got %v", source, local, got)
		}
	}
}
