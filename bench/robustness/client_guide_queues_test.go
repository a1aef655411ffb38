package robustness

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
)

const (
	// guideJobs is the number of jobs that are enqueued before a failure, and again after it.
	guideJobs = 20
	// jobsTimeout allows for BullMQ, which by default needs up to 90 seconds to find a stalled job.
	jobsTimeout = 3 * time.Minute
)

// A guideQueueLibrary is a job queue that has an example in the guide.
type guideQueueLibrary struct {
	guideLibrary
	groups       [][]string // keys that the guide's patterns must put in one slot, and each group in its own
	losesFetched bool       // a job is lost if the reply that carries it does not reach the worker
}

// A guideQueue is the producer and the worker of a job queue.
type guideQueue struct {
	*relays
	producer, worker *guideProgram
	workerCommand    []string
	acknowledged     []string
}

func startGuideQueue(t *testing.T, library guideQueueLibrary) *guideQueue {
	patterns := findInGuide(t, `\| \[`+library.name+`\][^|]+\|[^|]+\| ([^|]+) \|`)
	q := &guideQueue{relays: startRelays(t, "--key-patterns", strings.ReplaceAll(patterns, "`", ""))}
	groups := map[int]int{}
	for i, group := range library.groups {
		groups[slotOf(t, q.nodes[0], group[0])] = i
		for _, key := range group {
			if slotOf(t, q.nodes[0], key) != slotOf(t, q.nodes[0], group[0]) || len(groups) != i+1 {
				t.Errorf("the patterns %s do not give %q a slot of their own", patterns, group)
			}
		}
	}
	command := library.build(t, guideExample(t, library.name), q.relays)
	q.producer, q.workerCommand = startGuideProgram(q.cluster, command...), append(command, "worker")
	if library.name == "Sidekiq" {
		q.workerCommand = []string{"sidekiq", "--concurrency", "1", "--require", command[1]}
	}
	return q
}

func guideJob(i int) string { return fmt.Sprintf("job-%03d", i) }

// enqueue enqueues guideJobs more jobs. As the guide recommends, it repeats an attempt that fails.
func (q *guideQueue) enqueue() {
	for range guideJobs {
		job := guideJob(len(q.acknowledged))
		q.await(job+" to be enqueued", func() string { return strings.TrimPrefix(q.producer.send(job), outcomeDone) })
		q.acknowledged = append(q.acknowledged, job)
	}
}

// awaitProcessed waits until the worker has processed all acknowledged jobs, apart from the given ones.
func (q *guideQueue) awaitProcessed(except ...string) {
	q.t.Helper()
	for end := time.Now().Add(jobsTimeout); ; time.Sleep(pollInterval) {
		seen := append(q.worker.printed("processed"), except...)
		left := slices.DeleteFunc(slices.Clone(q.acknowledged), func(job string) bool {
			return slices.Contains(seen, job)
		})
		if len(left) == 0 {
			return
		}
		if time.Now().After(end) {
			q.t.Fatalf("these acknowledged jobs were not processed: %v", left)
		}
	}
}

// TestClientGuideQueues runs each job queue with its key patterns, and kills the node that both its producer and its
// worker use, which is the first in their list.
func TestClientGuideQueues(t *testing.T) {
	slowtest.Nightly(t)
	for _, library := range []guideQueueLibrary{
		{
			guideLibrary{"BullMQ", "bullmq.mjs", nil},
			[][]string{{"bull:mail:wait", "bull:mail:active", "bull:mail:1:lock"}, {"bull:video:wait"}}, false,
		},
		{
			guideLibrary{"Sidekiq", "sidekiq.rb", []string{"sidekiq", "--version"}},
			[][]string{{"queue:default", "queue:critical", "queues"}}, true,
		},
		{
			guideLibrary{"Celery", "celery.py", []string{"python3", "-c", "import celery, redis"}},
			[][]string{
				{"celery", "celery\x06\x163", "celery\x06\x169"}, {"unacked", "unacked_index", "unacked_mutex"},
				{"celery-task-meta-0a1b2c3d-4e5f"}, {"celery-task-meta-9f8e7d6c-4e5f"},
			}, true,
		},
	} {
		t.Run(library.name, func(t *testing.T) {
			library.require(t)
			t.Run("while enqueueing", func(t *testing.T) {
				q := startGuideQueue(t, library)
				q.worker = startGuideProgram(q.cluster, q.workerCommand...)
				q.enqueue()
				q.awaitProcessed()
				at := q.killBeforeReply(guideJob(guideJobs))
				q.enqueue()
				injectedAt(t, at)
				q.awaitProcessed()
			})
			t.Run("while fetching", func(t *testing.T) {
				q, fetched := startGuideQueue(t, library), guideJob(guideJobs/2)
				q.enqueue()
				at := q.killBeforeReply(fetched)
				q.worker = startGuideProgram(q.cluster, q.workerCommand...)
				injectedAt(t, at)
				q.enqueue()
				q.awaitProcessed(fetched)
				if !library.losesFetched {
					q.awaitProcessed()
				} else if slices.Contains(q.worker.printed("processed"), fetched) {
					t.Errorf("%s was processed, although the guide says that it is lost", fetched)
				}
			})
		})
	}
}
