package upstream

import (
	"testing"

	"github.com/troupedb/troupe/gateway/client"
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
