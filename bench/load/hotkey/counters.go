package hotkey

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/troupedb/troupe/bench/load/workload"
	"github.com/troupedb/troupe/gateway/resp/client"
)

const (
	// accounts is the number of keys that the clients choose from, and skew is the Zipf exponent of their choice. The
	// hottest key gets 13% of the draws. Both are fixed, because the degree of contention defines these workloads.
	accounts = 1000
	skew     = 0.99
)

// transferScript moves one unit between the keys in the variables from and to. It writes what it has read, so that the
// final state shows a lost update.
const transferScript = `
redis.call('SET', from, (redis.call('GET', from) or 0) - 1)
redis.call('SET', to, (redis.call('GET', to) or 0) + 1)`

// loopScript increments ARGV[2] keys whose names begin with ARGV[1]. It uses the value of each key, because a cluster
// does not have to wait for a command whose reply the script ignores.
const loopScript = `
for i = 0, ARGV[2] - 1 do
  local key = ARGV[1] .. i
  redis.call('SET', key, (redis.call('GET', key) or 0) + 1)
end`

// counter is a number on the server. A missing key counts as 0.
type counter struct {
	key  string
	read command
	// want is the value once all requests have been acknowledged. A failed request ends the run, so it may be counted.
	want atomic.Int64
}

// newCounters returns n counters in the keys PREFIX:0, PREFIX:1 and so on, and makes the session check them.
func (s *Session) newCounters(n int) []*counter {
	counters := make([]*counter, n)
	for i := range counters {
		key := s.prefix + ":" + strconv.Itoa(i)
		counters[i], s.keys = &counter{key: key, read: command{"GET", key}}, append(s.keys, key)
	}
	s.check = func() error { return s.checkCounters(counters) }
	return counters
}

func (s *Session) checkCounters(counters []*counter) error {
	conns, err := s.dial(1)
	if err != nil {
		return err
	}
	var pipeline []byte
	for _, c := range counters {
		pipeline = client.AppendCommand(pipeline, c.read...)
	}
	if err := conns[0].SendRaw(pipeline); err != nil {
		return err
	}
	for _, c := range counters {
		v, err := conns[0].Read(stallTimeout)
		if err != nil {
			return err
		}
		if err := expectNumber(v, c.want.Load(), c.read); err != nil {
			return err
		}
	}
	return nil
}

func number(v client.Value) (int64, error) {
	if v.Nil {
		return 0, nil
	}
	return strconv.ParseInt(string(v.Text), 10, 64)
}

func expectNumber(v client.Value, want int64, args command) error {
	if got, err := number(v); err != nil || got != want {
		return fmt.Errorf("%s returned %q, expected %d", strings.Join(args, " "), v.Text, want)
	}
	return nil
}

// addClients adds the configured number of clients. Each has its own connection and source of account numbers.
func (s *Session) addClients(request func(*conn, workload.Source) error) error {
	conns, err := s.dial(s.options.Clients)
	for i, c := range conns {
		source := workload.NewSource(accounts, skew, s.options.Seed, uint64(i))
		s.clients = append(s.clients, func() error { return request(c, source) })
	}
	return err
}

// loadScript loads a script through every endpoint and returns its digest.
func (s *Session) loadScript(source string) (digest string, err error) {
	conns, err := s.dial(len(s.options.Endpoints))
	for _, c := range conns {
		v, err := c.do(command{"SCRIPT", "LOAD", source})
		if err != nil {
			return "", err
		}
		digest = string(v.Text)
	}
	return digest, err
}

// startIncr increments one key. That needs no lock, so it shows the cost of forwarding and replication alone.
func startIncr(s *Session) error {
	total := s.newCounters(1)[0]
	return s.addClients(func(c *conn, _ workload.Source) error {
		total.want.Add(1)
		_, err := c.do(command{"INCR", total.key})
		return err
	})
}

// startMulti runs transactions that increment a shared counter and a field of one account's hash.
func startMulti(s *Session) error {
	counters := s.newCounters(accounts + 1)
	hashes, total := counters[:accounts], counters[accounts]
	for _, hash := range hashes {
		hash.read = command{"HGET", hash.key, "orders"}
	}
	return s.addClients(func(c *conn, source workload.Source) error {
		hash := hashes[source.Next()]
		hash.want.Add(1)
		total.want.Add(1)
		_, err := c.do(command{"MULTI"}, command{"INCR", total.key}, command{"HINCRBY", hash.key, "orders", "1"},
			command{"EXEC"})
		return err
	})
}

// addTransfers adds clients that move one unit between two different accounts, which are indexes into s.keys.
func (s *Session) addTransfers(transfer func(c *conn, from, to int) error) error {
	balances := s.newCounters(accounts)
	return s.addClients(func(c *conn, source workload.Source) error {
		from, to := source.Next(), source.Next()
		for to == from {
			to = source.Next()
		}
		balances[from].want.Add(-1)
		balances[to].want.Add(1)
		return transfer(c, int(from), int(to))
	})
}

// startWatch transfers with optimistic locking. A request includes all attempts until one commits.
func startWatch(s *Session) error {
	return s.addTransfers(func(c *conn, from, to int) error {
		for {
			committed, err := tryTransfer(c, s.keys[from], s.keys[to])
			if committed || err != nil {
				return err
			}
		}
	})
}

// tryTransfer takes three round trips, because client libraries wait for the reply to WATCH.
func tryTransfer(c *conn, from, to string) (committed bool, err error) {
	if _, err := c.do(command{"WATCH", from, to}); err != nil {
		return false, err
	}
	v, err := c.do(command{"MGET", from, to})
	if err != nil {
		return false, err
	}
	if len(v.Elems) != 2 {
		return false, fmt.Errorf("MGET of two keys returned %.60s", v.Format())
	}
	source, errSource := number(v.Elems[0])
	destination, errDestination := number(v.Elems[1])
	if err := errors.Join(errSource, errDestination); err != nil {
		return false, fmt.Errorf("MGET %s %s: %w", from, to, err)
	}
	v, err = c.do(command{"MULTI"}, command{"SET", from, strconv.FormatInt(source-1, 10)},
		command{"SET", to, strconv.FormatInt(destination+1, 10)}, command{"EXEC"})
	return len(v.Elems) > 0, err
}

// startDeclared transfers with a script that declares both keys.
func startDeclared(s *Session) error {
	digest, err := s.loadScript("local from, to = KEYS[1], KEYS[2]" + transferScript)
	if err != nil {
		return err
	}
	return s.addTransfers(func(c *conn, from, to int) error {
		_, err := c.do(command{"EVALSHA", digest, "2", s.keys[from], s.keys[to]})
		return err
	})
}

// startComputed transfers with a script that computes both keys and declares none.
func startComputed(s *Session) error {
	digest, err := s.loadScript("local from, to = ARGV[1] .. ARGV[2], ARGV[1] .. ARGV[3]" + transferScript)
	if err != nil {
		return err
	}
	return s.addTransfers(func(c *conn, from, to int) error {
		_, err := c.do(command{"EVALSHA", digest, "0", s.prefix + ":", strconv.Itoa(from), strconv.Itoa(to)})
		return err
	})
}

// startLoop runs a script that increments all accounts and declares only the first. There is one client, as for a
// maintenance job. It uses the endpoints in turn, so that the result does not depend on which node has the keys.
func startLoop(s *Session) error {
	digest, err := s.loadScript(loopScript)
	if err != nil {
		return err
	}
	conns, err := s.dial(len(s.options.Endpoints))
	counters, turn := s.newCounters(accounts), 0
	s.clients = append(s.clients, func() error {
		for _, c := range counters {
			c.want.Add(1)
		}
		turn = (turn + 1) % len(conns)
		_, err := conns[turn].do(command{"EVALSHA", digest, "1", s.keys[0], s.prefix + ":", strconv.Itoa(accounts)})
		return err
	})
	return err
}
