package tracking

import (
	"encoding/binary"
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/troupedb/troupe/shard/engine"
)

// The low bits of a client ID hold the number of the client's node.
const (
	clientOnNode1 = 1<<32 | 1
	clientOnNode2 = 2<<32 | 2
)

func TestMessageRoundTrip(t *testing.T) {
	change := engine.Invalidation{Key: []byte("key"), Writer: 7, Readers: []uint64{clientOnNode1, clientOnNode2}}
	broadcast := engine.Invalidation{Key: []byte("\x00\r\n")}
	b := appendChange([]byte{recordInvalidateAll}, &change, false, 2, 1)
	b = appendChange(b, &broadcast, true, 2, 0)
	b = appendRedirected(b, clientOnNode2, []string{"a", ""})
	b = appendRedirected(b, clientOnNode2, nil)
	b = appendPrefixes(b, []string{"user:"})

	var got message
	if err := got.parse(b); err != nil {
		t.Fatal(err)
	}
	change.Readers = []uint64{clientOnNode2} // a node receives only its own readers
	want := message{
		invalidateAll: true,
		changes:       []engine.Invalidation{change, broadcast},
		broadcast:     []engine.Invalidation{broadcast},
		redirected:    []redirectedKeys{{clientOnNode2, []string{"a", ""}}, {clientOnNode2, nil}},
		hasPrefixes:   true, prefixes: []string{"user:"},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestMalformedMessages(t *testing.T) {
	inputs := [][]byte{{0}, {recordPrefixes + 1}, binary.AppendUvarint([]byte{recordPrefixes}, 1<<62)}
	for _, record := range [][]byte{
		appendChange(nil, &engine.Invalidation{Key: []byte("key"), Readers: []uint64{clientOnNode1}}, false, 1, 1),
		appendRedirected(nil, clientOnNode1, []string{"a", "b"}),
		appendPrefixes(nil, []string{"prefix"}),
	} {
		for n := 1; n < len(record); n++ {
			inputs = append(inputs, record[:n])
		}
	}
	for _, b := range inputs {
		if err := new(message).parse(b); !errors.Is(err, errMalformed) {
			t.Errorf("parse(%q) = %v, want %v", b, err, errMalformed)
		}
	}
}

func TestParseResponse(t *testing.T) {
	for _, tc := range []struct {
		response            []byte
		delivered, accepted bool
		disconnected        []uint64
	}{
		{[]byte{statusAccepted}, true, true, nil},
		{[]byte{statusAccepted, 5, 9}, true, true, []uint64{5, 9}},
		{[]byte{statusAccepted, 5, 0x80}, true, true, []uint64{5}},
		{[]byte{statusAccepted}, false, false, nil},
		{[]byte{statusRetry}, true, false, nil},
		{nil, true, false, nil},
	} {
		disconnected, accepted := parseResponse(tc.response, tc.delivered)
		if accepted != tc.accepted || !slices.Equal(disconnected, tc.disconnected) {
			t.Errorf("%+v: got %v, %v", tc, disconnected, accepted)
		}
	}
}
