package history

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/gateway/resp/client"
)

const (
	documentKind     = ModuleKeyPrefix + "document"
	jsonRegisterKind = ModuleKeyPrefix + "register"
	jsonReceiptKind  = ModuleKeyPrefix + "receipt"

	// paddingElements is the number of 400-byte strings that make a document larger than 64 KiB, so that it is paged.
	paddingElements = 200

	// shufflePadding adds the padding if that is missing, and moves one of its elements, which are all equal. It fails
	// unless the padding is intact afterwards.
	shufflePadding = `local element = '"' .. string.rep('x', 400) .. '"'
local padding = '[' .. string.rep(element .. ',', ARGV[1] - 1) .. element .. ']'
redis.call('JSON.SET', KEYS[1], '.padding', padding, 'NX')
redis.call('JSON.ARRINSERT', KEYS[1], '.padding', ARGV[2], redis.call('JSON.ARRPOP', KEYS[1], '.padding', ARGV[3]))
return assert(redis.call('JSON.GET', KEYS[1], '.padding') == padding, 'the padding is damaged')`
)

// documentsTurn is like listType.turn for an array in each of several JSON documents. A transaction creates the
// documents that it appends to, so the workload needs no initial data.
func documentsTurn(_ context.Context, s *session) {
	switch s.rand.IntN(8) {
	case 0:
		s.do(s.changePadding())
	case 1, 2:
		s.pipeline(appendIfDocumentExists(s.document(1), s.unique()), readDocument(s.document(0)))
	default:
		var parts []request
		for range 1 + s.rand.IntN(maxListSteps) {
			if s.oneIn(3) {
				parts = append(parts, readDocument(s.document(0)))
			} else {
				key := s.document(1)
				parts = append(parts, createDocument(key), appendToDocument(key, s.unique()))
			}
		}
		s.do(s.atomically(parts...))
	}
}

// document is like activeList, but sometimes returns the large document, which is never replaced.
func (s *session) document(appends int64) string {
	if s.oneIn(4) {
		return s.largeDocument()
	}
	return s.activeList(documentKind, appends)
}

func (s *session) largeDocument() string { return s.key(documentKind, "large") }

// changePadding edits the padding of the large document. It sometimes deletes the padding instead, so that the document
// crosses the threshold for paging in both directions.
func (s *session) changePadding() request {
	key := s.largeDocument()
	if s.oneIn(8) {
		return plain(client.Int, "JSON.DEL", key, ".padding")
	}
	to, from := strconv.Itoa(s.rand.IntN(paddingElements)), strconv.Itoa(s.rand.IntN(paddingElements))
	shuffle := plain(client.Int, "EVAL", shufflePadding, "1", key, strconv.Itoa(paddingElements), to, from)
	return multi(createDocument(key), shuffle, appendToDocument(key, s.unique()))
}

func createDocument(key string) request {
	return request{
		commands: [][]string{{"JSON.SET", key, "$", `{"list":[]}`, "NX"}},
		decode:   func(v client.Value, _ []step) bool { return v.Kind == client.Simple || v.Nil },
	}
}

func appendToDocument(key, value string) request {
	return command(step{kind: stepAppend, key: key, value: value}, decodeCount,
		"JSON.ARRAPPEND", key, ".list", strconv.Quote(value))
}

func appendIfDocumentExists(key, value string) request {
	return appendToDocument(key, value).orFailsWith("key that doesn't exist", step{kind: stepLength, key: key})
}

func readDocument(key string) request {
	return command(step{kind: stepRead, key: key}, func(v client.Value, s *step) bool {
		return v.Nil || v.Kind == client.Bulk && json.Unmarshal(v.Text, &s.values) == nil
	}, "JSON.GET", key, ".list")
}

// jsonRegistersTurn is like registersTurn with JSON.MSET and JSON.MGET.
func jsonRegistersTurn(_ context.Context, s *session) {
	_, keys := s.pickGroup(func(group, i int) string { return s.key(jsonRegisterKind, fmt.Sprintf("%d.%d", group, i)) })
	switch s.rand.IntN(6) {
	case 0:
		s.do(readJSONValue(keys[0]))
	case 1, 2:
		reads := []request{readJSONValue(keys[0]), readJSONValue(keys[1]), readJSONValue(keys[2])}
		s.do(combine(reads).sentAs(slices.Concat([]string{"JSON.MGET"}, keys, []string{"."})...))
	case 3:
		s.do(s.failingJSONMSet(keys))
	default:
		s.do(s.jsonMSet(keys))
	}
}

func (s *session) jsonMSet(keys []string) request {
	steps, args := s.groupWrite(keys, jsonReceiptKind, strconv.Quote(s.unique())), []string{"JSON.MSET"}
	for _, st := range steps {
		args = append(args, st.key, "$", st.value)
	}
	r := plain(client.Simple, args...)
	r.steps = steps
	return r
}

// failingJSONMSet ends with a path in a missing document, so it must write nothing. The steps for the registers are
// left out, which makes their value garbage to the checker.
func (s *session) failingJSONMSet(keys []string) request {
	r := s.jsonMSet(keys)
	r.commands[0] = append(r.commands[0], s.key("absent", s.unique()), "$.member", "1")
	r.steps = r.steps[len(keys):]
	for i := range r.steps {
		r.steps[i].skipped = true
	}
	r.decode = func(v client.Value, _ []step) bool { return isErrorWith(v, "must be created at the root") }
	return r
}

// readJSONValue reads a register or a receipt.
func readJSONValue(key string) request {
	if strings.HasPrefix(key, jsonReceiptKind) {
		return readCreated(key).sentAs("JSON.GET", key)
	}
	return readRegister(key).sentAs("JSON.GET", key)
}
