package sim

import (
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

const (
	queueProducers = 12
	// workerTimeout is the timeout of the workers' blocking commands, in seconds.
	workerTimeout = "2"
	// workerHeadStart is the time for which the workers of a list wait before the first job.
	workerHeadStart = 50 * time.Millisecond
)

// jobs tracks the jobs of a queue. An operation lasts from the creation of a job until a worker receives it.
type jobs struct {
	run     *loadRun
	created atomic.Int64
	waiting sync.Map // maps the payload of each job that no worker has received to the job
}

type job struct {
	payload  string
	created  time.Time
	received chan struct{}
}

func (q *jobs) create() job {
	j := job{strconv.FormatInt(q.created.Add(1), 10), time.Now(), make(chan struct{})}
	q.waiting.Store(j.payload, j)
	return j
}

func (q *jobs) receive(payload []byte) {
	v, _ := q.waiting.LoadAndDelete(string(payload))
	j, ok := v.(job)
	if !ok {
		q.run.fail("job %q was delivered twice, or was never created", payload)
		return
	}
	q.run.complete(j.created)
	close(j.received)
}

// check requires that the jobs that no worker has received are as many as the elements of a list.
func (q *jobs) check(list string) {
	r := q.run
	r.expect("the length of "+list, integer(r.admin.do("LLEN", list)), int(q.created.Load())-r.completed())
}

// sidekiq sends the commands of Sidekiq. Each producer waits for thinkTime on average before it adds a job.
func sidekiq(workers int, thinkTime time.Duration) application {
	return func(r *loadRun) func() {
		q, list := &jobs{run: r}, r.tag+"queue:default"
		r.repeat(workers, func(c *loadClient) {
			if v := c.do("BRPOP", r.tag+"queue:critical", list, r.tag+"queue:low", workerTimeout); len(v.Elems) == 2 {
				q.receive(v.Elems[1].Text)
			}
		})
		time.Sleep(workerHeadStart)
		r.repeat(queueProducers, func(c *loadClient) {
			time.Sleep(time.Duration(2 * c.random.Float64() * float64(thinkTime)))
			c.multi([]string{"SADD", r.tag + "queues", "default"}, []string{"LPUSH", list, q.create().payload})
		})
		return func() { q.check(list) }
	}
}

var (
	busyWorkers = sidekiq(30, 0)
	manyWorkers = sidekiq(300, 0)
	idleWorkers = sidekiq(300, 50*time.Millisecond)
)

func busyMovers(r *loadRun) func() { return reliableQueue(r, loadClients-queueProducers) }
func manyMovers(r *loadRun) func() { return reliableQueue(r, 300) }

// reliableQueue has workers that take a job with BLMOVE, and then remove it from the list of active jobs.
func reliableQueue(r *loadRun, workers int) func() {
	q, waiting, active := &jobs{run: r}, r.tag+"waiting", r.tag+"active"
	r.repeat(workers, func(c *loadClient) {
		if v := c.do("BLMOVE", waiting, active, "RIGHT", "LEFT", workerTimeout); !v.Nil {
			q.receive(v.Text)
			r.expect("the reply to LREM", integer(c.do("LREM", active, "1", string(v.Text))), 1)
		}
	})
	time.Sleep(workerHeadStart)
	r.repeat(queueProducers, func(c *loadClient) { c.do("LPUSH", waiting, q.create().payload) })
	return func() {
		q.check(waiting)
		r.expect("the number of active jobs", integer(r.admin.do("LLEN", active)), 0)
	}
}

// The scripts of scriptedQueue declare the keys in jobKeys, and compute those of a job from the prefix in ARGV[1].
const (
	jobPrelude = `local ids, waiting, active, done, delayed, urgent, config, limit, events, marker = unpack(KEYS)
local function emit(event, id)
  redis.call('XADD', events, 'MAXLEN', '~', redis.call('HGET', config, 'events') or 10000, '*', event, id)
end
`
	// addJob adds a job with the payload ARGV[2], and wakes a worker.
	addJob = jobPrelude + `local id = redis.call('INCR', ids)
redis.call('HSET', ARGV[1] .. id, 'payload', ARGV[2])
redis.call('LPUSH', waiting, id)
if redis.call('HEXISTS', config, 'paused') == 0 then redis.call('ZADD', marker, 0, 'ready') end
emit('added', id)`

	// nextJob finishes the job ARGV[2], if that is not empty. It returns the ID and payload of the next job, if any.
	nextJob = jobPrelude + `if ARGV[2] ~= '' then
  local job = ARGV[1] .. ARGV[2]
  assert(redis.call('EXISTS', job) == 1 and redis.call('GET', job .. ':lease'), 'the job has no lease')
  assert(redis.call('LREM', active, -1, ARGV[2]) == 1, 'the job is not active')
  redis.call('DEL', job, job .. ':lease')
  redis.call('INCR', done)
  emit('finished', ARGV[2])
end
assert(redis.call('ZCARD', delayed) + redis.call('ZCARD', urgent) + redis.call('EXISTS', limit) == 0)
local id = redis.call('RPOPLPUSH', waiting, active)
if not id then return {} end
redis.call('SET', ARGV[1] .. id .. ':lease', 1, 'PX', 30000)
redis.call('HINCRBY', ARGV[1] .. id, 'attempts', 1)
redis.call('ZADD', marker, 0, 'ready')
emit('started', id)
return {id, redis.call('HGET', ARGV[1] .. id, 'payload')}`
)

var jobKeys = []string{"ids", "waiting", "active", "done", "delayed", "urgent", "config", "limit", "events", "marker"}

// scriptedQueue has the access pattern of BullMQ: scripts with many declared keys and a few computed ones, a stream of
// events, and a sorted set on which idle workers block. Each producer keeps one job in flight.
func scriptedQueue(r *loadRun) func() {
	q, prefix := &jobs{run: r}, r.tag+"jobs:"
	add, next := r.loadScript(addJob), r.loadScript(nextJob)
	var keys []string
	for _, name := range jobKeys {
		keys = append(keys, prefix+name)
	}
	r.repeat(loadClients/2, func(c *loadClient) {
		c.do("BZPOPMIN", prefix+"marker", workerTimeout)
		taken := c.evalSHA(next, keys, prefix, "").Elems
		for len(taken) == 2 {
			q.receive(taken[1].Text)
			taken = c.evalSHA(next, keys, prefix, string(taken[0].Text)).Elems
		}
	})
	r.repeat(loadClients/2, func(c *loadClient) {
		j := q.create()
		c.evalSHA(add, keys, prefix, j.payload)
		select {
		case <-j.received:
		case <-r.running.Done():
		}
	})
	return func() {
		q.check(prefix + "waiting")
		r.expect("the number of active jobs", integer(r.admin.do("LLEN", prefix+"active")), 0)
		r.expect("the number of finished jobs", integer(r.admin.do("GET", prefix+"done")), r.completed())
	}
}
