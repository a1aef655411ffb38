package sim

import (
	"fmt"
	"slices"
	"time"
)

// cache takes a lock on one hot key, runs a rate limiter on two keys of a random user, and writes hot keys with MSET.
// Several of its calls span nodes at any time, but no linked call waits for another.
func cache(r *loadRun) func() {
	limit := r.loadScript("return redis.call('INCR', KEYS[1]) + redis.call('INCR', KEYS[2])")
	unlock := r.loadScript("if redis.call('GET', KEYS[1]) == ARGV[1] then redis.call('DEL', KEYS[1]) end")
	r.repeatTimed(loadClients/4, func(c *loadClient) {
		user := c.anyUser()
		c.evalSHA(limit, []string{user + ":second", user + ":hour"})
		c.do("SET", "lock", user, "NX")
		c.do("MSET", "a", user, fmt.Sprint("page:", c.random.IntN(10)), user)
		c.evalSHA(unlock, []string{"lock"}, user)
		time.Sleep(10 * time.Millisecond)
	})
	return func() {}
}

// evictingAllKeys runs an application under an allkeys eviction policy.
func evictingAllKeys(app application) application {
	return func(r *loadRun) func() {
		r.admin.do("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
		return app(r)
	}
}

// loneLoop has one client, whose script increments many computed keys. It never waits for a lock.
func loneLoop(r *loadRun) func() {
	sha := r.loadScript("for i = 1, 150 do redis.call('SET', 'k' .. i, (redis.call('GET', 'k' .. i) or 0) + 1) end")
	r.repeatTimed(1, func(c *loadClient) { c.evalSHA(sha, nil) })
	return func() { r.expect("the last key", integer(r.admin.do("GET", "k150")), r.completed()) }
}

// bulkProducer has one client, which pipelines short scripts on the same keys. One of them is too large to be copied.
func bulkProducer(r *loadRun) func() {
	const depth = 40
	r.admin.do("SETRANGE", "a", "20000", "x")
	sha := r.loadScript("for i = 2, 4 do redis.call('INCR', KEYS[i]) end return redis.call('STRLEN', KEYS[1])")
	calls := slices.Repeat([][]string{{"EVALSHA", sha, "4", "a", "b", "c", "d"}}, depth)
	r.repeatTimed(1, func(c *loadClient) { c.pipeline(calls...) })
	return func() { r.expect("the counter", integer(r.admin.do("GET", "b")), depth*r.completed()) }
}
