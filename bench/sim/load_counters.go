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
		began, key := time.Now(), r.user(int(rand.NewZipf(c.random, 1.01, 1, loadUsers-1).Uint64()))
		value := integer(c.pipeline([]string{"WATCH", key}, []string{"GET", key})[1])
		if !c.multi([]string{"SET", key, strconv.Itoa(value + 1)}).Nil {
			r.complete(began)
		}
	})
	return r.checkUsers
}
