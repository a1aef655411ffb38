package sim

import (
	"fmt"
	"strconv"

	"github.com/troupedb/troupe/coordinator/saga"
)

// There are only a few keys of each type, so that calls conflict often.
const (
	accounts     = 5
	pointers     = 2
	lists        = 3
	sets         = 3
	texts        = 3
	expiringKeys = 3 // keys with a TTL
)

// account returns the key of a random account. An account does not exist before its first transfer.
func (c *client) account() string     { return fmt.Sprint("account", c.w.rng.IntN(accounts)) }
func (c *client) pointer() string     { return fmt.Sprint("pointer", c.w.rng.IntN(pointers)) }
func (c *client) list() string        { return fmt.Sprint("list", c.w.rng.IntN(lists)) }
func (c *client) set() string         { return fmt.Sprint("set", c.w.rng.IntN(sets)) }
func (c *client) text() string        { return fmt.Sprint("text", c.w.rng.IntN(texts)) }
func (c *client) expiringKey() string { return expiringKey(c.w.rng.IntN(expiringKeys)) }
func (c *client) number() string      { return strconv.Itoa(c.w.rng.IntN(10)) }

func expiringKey(i int) string { return fmt.Sprint("brief", i) }

// uniqueValue returns a value that no other call writes.
func (c *client) uniqueValue() string {
	c.w.values++
	return fmt.Sprint("v", c.w.values)
}

func (c *client) side() string { return []string{"LEFT", "RIGHT"}[c.w.rng.IntN(2)] }

// pointerScript transfers money from the account named by a pointer key. The account's key is not known until the
// script runs.
const pointerScript = `
local from = redis.call('GET', KEYS[1])
if not from then return redis.call('SET', KEYS[1], ARGV[1]) end
redis.call('DECRBY', from, ARGV[2])
redis.call('INCRBY', ARGV[1], ARGV[2])
redis.call('SET', KEYS[1], ARGV[1])
return {from, redis.call('GET', from), redis.call('GET', ARGV[1])}`

// callKinds lists the generators of random calls, with their relative frequencies.
var callKinds = []struct {
	weight int
	make   func(c *client) *op
}{
	{4, (*client).transfer},
	{2, (*client).crossDBTxn},
	{2, (*client).watchOrExec},
	{3, (*client).script},
	{3, (*client).readAll},
	{4, (*client).writeTexts},
	{2, (*client).wholeDBCommand},
	{5, (*client).moveElement},
	{4, (*client).setCommand},
	{8, (*client).singleKeyCommand},
	{8, (*client).expiringKeyCommand},
	{5, (*client).declaredScript},
	{3, (*client).sortByPattern},
}

// batchableCalls lists the generators whose calls can usually join a batch.
var batchableCalls = []func(c *client) *op{
	(*client).transfer, (*client).readAll, (*client).expiringKeyCommand, (*client).expiringKeyCommand,
}

func (c *client) randomOp() *op {
	switch {
	case c.w.ledger != nil:
		return c.w.ledger.next(c)
	case c.w.opts.ExpiringKeys && c.w.rng.IntN(3) > 0:
		return c.expiringKeyCommand()
	case c.proc.batcher.Pending() && c.w.rng.IntN(2) == 0:
		return batchableCalls[c.w.rng.IntN(len(batchableCalls))](c)
	}
	for {
		n := 0
		for _, k := range callKinds {
			n += k.weight
		}
		n = c.w.rng.IntN(n)
		for _, k := range callKinds {
			if n -= k.weight; n < 0 {
				if o := k.make(c); o.args[0][0] == '~' || c.w.opts.Setup.hasCommand(o.args[0]) {
					return o
				}
				break
			}
		}
	}
}

func (c *client) pick(lines ...[]string) *op {
	return &op{args: lines[c.w.rng.IntN(len(lines))]}
}

func (c *client) transfer() *op {
	n := c.number()
	return &op{args: []string{saga.ExecName}, queue: [][]string{{"DECRBY", c.account(), n}, {"INCRBY", c.account(), n}}}
}

// crossDBTxn returns a transaction that spans two databases.
func (c *client) crossDBTxn() *op {
	return &op{args: []string{saga.ExecName}, queue: [][]string{
		{"INCR", c.account()}, {"SELECT", "1"}, {"DECR", c.account()}, {"SELECT", "0"}, {"MGET", c.account(), c.text()},
	}}
}

// watchOrExec alternately returns a WATCH and the EXEC that depends on it.
func (c *client) watchOrExec() *op {
	if c.watch == nil {
		return &op{args: []string{saga.WatchName, c.account(), c.text()}}
	}
	o := c.transfer()
	o.watch, c.watch = c.watch, nil
	return o
}

// widenScript locks one key and then, while holding that lock, locks the whole keyspace.
const widenScript = `redis.call('INCR', KEYS[1]); return redis.call('DBSIZE')`

func (c *client) script() *op {
	if c.w.rng.IntN(8) == 0 {
		return &op{args: []string{"EVAL", widenScript, "1", c.account()}}
	}
	return &op{args: []string{"EVAL", pointerScript, "1", c.pointer(), c.account(), c.number()}}
}

// These scripts declare their keys. payScript and readScript run entirely in the coordinator's workspace. pushScript
// pushes elements that blocked clients wait for. undeclaredKeyScript also accesses an undeclared key, after it has
// already written.
const (
	payScript = `
local left = redis.call('DECRBY', KEYS[1], ARGV[1])
redis.call('INCRBY', KEYS[2], ARGV[1])
if left < 0 then redis.call('SET', KEYS[3], ARGV[2]) end
return {left, redis.call('GET', KEYS[2]), redis.call('GET', KEYS[3])}`
	readScript          = `return {redis.call('GET', KEYS[1]), redis.call('GET', KEYS[2])}`
	pushScript          = `return {redis.call('RPUSH', KEYS[1], ARGV[1]), redis.call('LPUSH', KEYS[2], ARGV[2])}`
	undeclaredKeyScript = `
redis.call('DECRBY', KEYS[1], ARGV[2])
redis.call('SET', KEYS[2], ARGV[3])
local n = redis.call('INCRBY', ARGV[1], ARGV[2])
redis.call('APPEND', KEYS[2], n)
return {n, redis.call('GET', KEYS[1]), redis.call('GET', KEYS[2])}`
)

func (c *client) declaredScript() *op {
	return c.pick(
		[]string{"EVAL", payScript, "3", c.account(), c.account(), c.text(), c.number(), c.uniqueValue()},
		[]string{"EVAL", payScript, "3", c.account(), c.account(), c.text(), c.number(), c.uniqueValue()},
		[]string{"EVAL_RO", readScript, "2", c.account(), c.text()},
		[]string{"EVAL", pushScript, "2", c.list(), c.list(), c.uniqueValue(), c.uniqueValue()},
		[]string{"EVAL", undeclaredKeyScript, "2", c.account(), c.text(), c.account(), c.number(), c.uniqueValue()},
	)
}

// sortByPattern returns a SORT whose BY and GET keys depend on the members of a set.
func (c *client) sortByPattern() *op {
	key := c.set()
	return c.pick(
		[]string{"SORT", key, "BY", "account*", "GET", "#", "GET", "account*", "GET", "text*"},
		[]string{"SORT", key, "BY", "account*", "DESC", "LIMIT", "1", "3", "GET", "account*", "GET", "text*"},
		[]string{"SORT_RO", key, "GET", "account*", "GET", "brief*"},
		[]string{"SORT", key, "BY", "brief*", "ALPHA", "LIMIT", "0", "4", "GET", "brief*"},
		[]string{"SORT", key, "BY", "account*", "STORE", c.list()},
		[]string{"SORT", key, "BY", "nosort", "GET", "account*", "STORE", c.list()},
		[]string{"EVAL", "return redis.call('SORT', KEYS[1], 'BY', 'account*', 'GET', 'account*')", "1", key},
		[]string{saga.ExecName},
	).withQueue(c, []string{"INCRBY", c.account(), c.number()},
		[]string{"SORT", key, "BY", "account*", "GET", "account*"})
}

func (c *client) readAll() *op {
	o := &op{args: []string{"MGET"}}
	for i := range accounts {
		o.args = append(o.args, fmt.Sprint("account", i))
	}
	return o
}

func (c *client) writeTexts() *op {
	a, b := c.text(), c.text()
	return c.pick(
		[]string{"MSET", a, c.uniqueValue(), b, c.uniqueValue()},
		[]string{"MSETNX", a, c.uniqueValue(), b, c.uniqueValue()},
		[]string{"MGET", a, b, c.account()},
		[]string{"RENAME", a, b},
		[]string{"RENAMENX", a, b},
		[]string{"COPY", a, b},
		[]string{"DEL", a, b},
		[]string{"EXISTS", a, b},
	)
}

func (c *client) wholeDBCommand() *op {
	if c.w.rng.IntN(10) == 0 {
		return c.pick([]string{"FLUSHDB"})
	}
	return c.pick([]string{"DBSIZE"})
}

func (c *client) moveElement() *op {
	a, b := c.list(), c.list()
	return c.pick(
		[]string{"LMOVE", a, b, c.side(), c.side()},
		[]string{"BLMOVE", a, b, c.side(), c.side(), "0"},
		[]string{"BLPOP", a, "0"},
		[]string{"BLPOP", a, b, "0"},
		[]string{"LMPOP", "2", a, b, c.side()},
		[]string{saga.ExecName},
	).withQueue(c, []string{"RPUSH", a, c.uniqueValue(), c.uniqueValue()}, []string{"LPUSH", b, c.uniqueValue()})
}

// withQueue sets the queued commands if o is an EXEC, and returns o.
func (o *op) withQueue(_ *client, queue ...[]string) *op {
	if o.args[0] == saga.ExecName {
		o.queue = queue
	}
	return o
}

func (c *client) setCommand() *op {
	a, b, dst := c.set(), c.set(), c.set()
	return c.pick(
		[]string{"SMOVE", a, b, c.number()},
		[]string{"SINTERSTORE", dst, a, b},
		[]string{"SUNIONSTORE", dst, a, b},
		[]string{"SDIFFSTORE", dst, a, b},
		[]string{"SINTERCARD", "2", a, b},
		[]string{"SADD", a, c.number(), c.number()},
	)
}

func (c *client) singleKeyCommand() *op {
	return c.pick(
		[]string{"GET", c.account()},
		[]string{"INCRBY", c.account(), "0"},
		[]string{"SET", c.text(), c.uniqueValue()},
		[]string{"GET", c.text()},
		[]string{"RPUSH", c.list(), c.uniqueValue()},
		[]string{"RPUSH", c.list(), c.uniqueValue()},
		[]string{"LPOP", c.list()},
		[]string{"LRANGE", c.list(), "0", "-1"},
		[]string{"SADD", c.set(), c.number()},
		[]string{"SCARD", c.set()},
	)
}

// ttl returns a random TTL in milliseconds. Short TTLs expire during a single saga, and long ones outlast several
// calls.
func (c *client) ttl() string {
	return fmt.Sprint(c.w.between(1, []int64{10, 100, 1000}[c.w.rng.IntN(3)]))
}

func (c *client) expiringKeyCommand() *op {
	if c.w.opts.Disks { // A crash may undo an expiry.
		return c.writeTexts()
	}
	a, b := c.expiringKey(), c.expiringKey()
	switch c.w.rng.IntN(6) {
	case 0:
		return &op{args: []string{saga.ExecName},
			queue: [][]string{{"SET", a, c.uniqueValue(), "PX", c.ttl()}, {"SET", b, c.uniqueValue(), "PX", c.ttl()}}}
	case 1:
		return &op{args: []string{saga.ExecName},
			queue: [][]string{{"GET", a}, {"GET", b}, {"GET", c.text()}}[c.w.rng.IntN(4):]}
	case 2, 3:
		return c.pick([]string{"MGET", expiringKey(0), expiringKey(1), expiringKey(2)}, []string{"EXISTS", a, b},
			[]string{"TOUCH", a, b, c.text()})
	}
	return c.pick(
		[]string{"SET", a, c.uniqueValue(), "PX", c.ttl()},
		[]string{"SET", a, c.uniqueValue(), "PX", c.ttl()},
		[]string{"GETEX", a, "PX", c.ttl()},
		[]string{"PEXPIRE", a, c.ttl()},
		[]string{"PERSIST", a},
		[]string{"GET", a},
		[]string{"UNLINK", a, b},
		[]string{"MSET", a, c.uniqueValue(), b, c.uniqueValue()},
		[]string{"MSET", a, c.uniqueValue(), b}, // wrong number of arguments
	)
}
