package history

import (
	"context"
	"strconv"

	"github.com/troupedb/troupe/gateway/resp/client"
)

const (
	counters = 8

	incrementScript = "return redis.call('INCR',KEYS[1])"
	counterLibrary  = `#!lua name=history_counters
redis.register_function('history_incr', function(keys) return redis.call('INCR', keys[1]) end)
redis.register_function('history_incr_both', function(keys)
  return {redis.call('INCR', keys[1]), redis.call('INCR', keys[2])}
end)
redis.register_function{function_name = 'history_get', flags = {'no-writes'},
  callback = function(keys) return redis.call('GET', keys[1]) end}`
)

func loadCounterLibrary(*session) request {
	return plain(client.Bulk, "FUNCTION", "LOAD", "REPLACE", counterLibrary)
}

func countersTurn(_ context.Context, s *session) {
	order := s.rand.Perm(counters)
	key, other := s.key("counter", order[0]), s.key("counter", order[1])
	switch s.rand.IntN(9) {
	case 0:
		s.do(increment(key))
	case 1, 2:
		s.do(increment(key).sentAs("EVAL", incrementScript, "1", key))
	case 3, 4:
		s.do(increment(key).sentAs("FCALL", "history_incr", "1", key))
	case 5:
		s.do(combine([]request{increment(key), increment(other)}).sentAs("FCALL", "history_incr_both", "2", key, other))
	case 6:
		s.do(readCounter(key).sentAs("FCALL_RO", "history_get", "1", key))
	case 7:
		s.do(incrementWithExpiry(key))
	default:
		s.do(s.atomically(readCounter(key), readCounter(other)))
	}
}

// sentAs replaces the commands of a request with one command that has the same effect and reply.
func (r request) sentAs(args ...string) request {
	r.commands = [][]string{args}
	return r
}

func increment(key string) request {
	return command(step{kind: stepIncrement, key: key}, decodeCount, "INCR", key)
}

// incrementWithExpiry uses INCREX, which replies with the new value and the increment that it applied.
func incrementWithExpiry(key string) request {
	return command(step{kind: stepIncrement, key: key}, func(v client.Value, s *step) bool {
		return len(v.Elems) == 2 && decodeCount(v.Elems[0], s) && string(v.Elems[1].Text) == "1"
	}, "INCREX", key, "PXAT", strconv.FormatInt(farFuture, 10))
}

func readCounter(key string) request {
	return command(step{kind: stepCount, key: key}, func(v client.Value, s *step) bool {
		return v.Nil || v.Kind == client.Bulk && decodeCount(client.Value{Kind: client.Int, Text: v.Text}, s)
	}, "GET", key)
}
