package sim

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"
)

const (
	loadClients = 48
	loadUsers   = 1000
)

func (r *loadRun) counter() string { return r.tag + "counter" }

func (r *loadRun) user(i int) string { return fmt.Sprint(r.tag, "user:", i) }

func (c *loadClient) anyUser() string { return c.run.user(c.random.IntN(loadUsers)) }

// popularUser chooses a user with a Zipf distribution.
func (c *loadClient) popularUser() string {
	return c.run.user(int(rand.NewZipf(c.random, 1.01, 1, loadUsers-1).Uint64()))
}

// checkCounter requires that each operation has incremented the counter once.
func (r *loadRun) checkCounter() {
	r.expect("the counter", integer(r.admin.do("GET", r.counter())), r.completed())
}

// checkUsers checks that the users' counters add up to the number of completed operations.
func (r *loadRun) checkUsers() {
	args, sum := []string{"MGET"}, 0
	for i := range loadUsers {
		args = append(args, r.user(i))
	}
	for _, v := range r.admin.do(args...).Elems {
		sum += integer(v)
	}
	r.expect("the sum of the users' keys", sum, r.completed())
}

func (r *loadRun) checkCounterAndUsers() {
	r.checkCounter()
	r.checkUsers()
}

// plainIncrements takes no locks, so its rate is the ceiling for the other loads.
func plainIncrements(r *loadRun) func() {
	r.repeatTimed(loadClients, func(c *loadClient) { c.do("INCR", r.counter()) })
	return r.checkCounter
}

// multiIncrements increments the counter and the key of a user in a transaction.
func multiIncrements(r *loadRun) func() {
	r.repeatTimed(loadClients, func(c *loadClient) {
		c.multi([]string{"INCR", r.counter()}, []string{"INCR", c.anyUser()})
	})
	return r.checkCounterAndUsers
}

// The scripts receive the counter, the key of a user and the prefix of all keys in ARGV.
const (
	countOrder = `local id = redis.call('INCR', ARGV[1])
redis.call('SET', ARGV[2], (redis.call('GET', ARGV[2]) or 0) + 1)
`
	storeOrder = countOrder + `local order = ARGV[3] .. 'order:' .. id
if redis.call('EXISTS', order) == 0 then redis.call('HSET', order, 'user', ARGV[2]) end
`
)

var (
	declaredKeys     = orders(countOrder, 2)
	computedKeys     = orders(storeOrder, 1)
	noDeclaredKeys   = orders(storeOrder, 0)
	scriptWithTime   = orders("redis.call('TIME') "+storeOrder, 1)
	publishingScript = orders(storeOrder+"redis.call('PUBLISH', 'orders', id)", 1)
)

// orders calls a script, and declares the given number of its arguments as keys.
func orders(script string, declared int) application {
	return func(r *loadRun) func() {
		sha := r.loadScript(script)
		r.repeatTimed(loadClients, func(c *loadClient) {
			args := []string{r.counter(), c.anyUser(), r.tag}
			c.evalSHA(sha, args[:declared], args...)
		})
		return r.checkCounterAndUsers
	}
}

// afterWatch is computedKeys after each node has locked the counter once, in a transaction that watches keys without
// the hash tag. The calls that met those locks must not keep the following ones slow.
func afterWatch(r *loadRun) func() {
	check := computedKeys(r)
	r.spawn(len(r.cluster.machines), func(c *loadClient) {
		c.do("WATCH", "a", "b", "c", "d")
		c.multi([]string{"INCRBY", r.counter(), "0"})
	})
	return check
}

// afterOneNode is computedKeys after one node has coordinated many transactions. Its clients must not starve, as they
// would if a transaction's age depended on the number of earlier ones.
func afterOneNode(r *loadRun) func() {
	for range 1000 {
		r.admin.do("MSET", "a", "", "b", "", "c", "", "d", "")
	}
	return computedKeys(r)
}

// watchedIncrements increments the key of a user under WATCH. The users have a Zipf distribution, and only the
// transactions that commit count.
func watchedIncrements(r *loadRun) func() {
	r.repeat(loadClients, func(c *loadClient) {
		began, key := time.Now(), c.popularUser()
		value := integer(c.pipeline([]string{"WATCH", key}, []string{"GET", key})[1])
		if !c.multi([]string{"SET", key, strconv.Itoa(value + 1)}).Nil {
			r.complete(began)
		}
	})
	return r.checkUsers
}

// transfers takes one unit from a popular user and gives two to another, in a script that declares the given number
// of their keys.
func transfers(declared int) application {
	return func(r *loadRun) func() {
		sha := r.loadScript(`redis.call('SET', ARGV[1], (redis.call('GET', ARGV[1]) or 0) - 1)
redis.call('SET', ARGV[2], (redis.call('GET', ARGV[2]) or 0) + 2)`)
		r.repeatTimed(loadClients, func(c *loadClient) {
			users := []string{c.popularUser(), c.popularUser()}
			c.evalSHA(sha, users[:declared], users...)
		})
		return r.checkUsers
	}
}

// holdKeyScript keeps its declared key locked for hundreds of round trips.
const holdKeyScript = "for i = 1, 500 do local _ = redis.call('SPOP', 'none' .. i) end"

// afterStall is multiIncrements after the counter has been locked for a long time.
func afterStall(r *loadRun) func() {
	check := multiIncrements(r)
	r.admin.do("EVAL", holdKeyScript, "1", r.counter())
	return check
}

// besideHotKey measures calls on unrelated keys, while others run the same script on a hot key that stalls once.
func besideHotKey(r *loadRun) func() {
	sha := r.loadScript(countOrder)
	order := func(c *loadClient, keys ...string) { c.evalSHA(sha, keys, keys...) }
	r.repeat(loadClients/2, func(c *loadClient) { order(c, "hot", c.anyUser()) })
	time.Sleep(100 * time.Millisecond)
	r.repeatTimed(len(r.via), func(c *loadClient) { order(c, fmt.Sprint(c.random.Int()), fmt.Sprint(c.random.Int())) })
	r.spawn(1, func(c *loadClient) { c.do("EVAL", holdKeyScript, "1", "hot") })
	return func() {}
}

// besideLoop measures a reader of unrelated keys, while a script sets expiries on all users and a client writes them.
func besideLoop(r *loadRun) func() {
	sha := r.loadScript(`for i = 0, ARGV[2] - 1 do
  redis.call('SET', ARGV[1] .. i, (redis.call('GET', ARGV[1] .. i) or 0) + 1)
  redis.call('EXPIRE', ARGV[1] .. i, 1000)
end`)
	r.repeat(1, func(c *loadClient) {
		began := time.Now()
		c.evalSHA(sha, nil, r.tag+"user:", strconv.Itoa(loadUsers))
		if took := time.Since(began); took > 20*loadRoundTrip {
			r.fail("the loop took %v", took)
		}
	})
	r.repeat(1, func(c *loadClient) { c.do("INCR", c.anyUser()) })
	r.repeatTimed(loadClients/4, func(c *loadClient) { c.do("GET", fmt.Sprint(c.random.Int())) })
	return func() {}
}

// mixedClients runs a script on the same key names in two databases, with both versions of RESP.
func mixedClients(r *loadRun) func() {
	sha := r.loadScript(countOrder)
	r.spawn(loadClients, func(c *loadClient) {
		c.do("HELLO", strconv.Itoa(2+c.random.IntN(2)))
		c.do("SELECT", strconv.Itoa(c.random.IntN(2)))
		for r.running.Err() == nil && !r.failed() {
			began, keys := time.Now(), []string{r.counter(), c.anyUser()}
			c.evalSHA(sha, keys, keys...)
			r.complete(began)
		}
	})
	return func() {}
}
