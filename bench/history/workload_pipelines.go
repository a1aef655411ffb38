package history

import (
	"context"
	"strings"
)

// maxDeepPipeline is the number of requests in the longest pipeline.
const maxDeepPipeline = 16

// The kinds of keys that Pipelines uses. An append to a job is an ordinary write, and an append to a queue is a push.
const (
	jobKind      = "job"
	jobQueueKind = "job-queue"
)

func pipelinesTurn(_ context.Context, s *session) {
	switch s.rand.IntN(4) {
	case 0:
		s.handOverJobs()
	case 1:
		s.watchJobs()
	default:
		s.sendMixedPipeline()
	}
}

// handOverJobs pipelines pairs of a write and a push, as the producer of a job queue does. All producers use the same
// pair of active lists, so that a watcher is likely to notice a push that overtakes its write.
func (s *session) handOverJobs() {
	var requests []request
	for range 1 + s.rand.IntN(maxDeepPipeline/4) {
		for _, c := range []listType{jobs, jobQueues} {
			r := c.append(s.activeListAt(0, c.keyKind, 1), s.unique())
			if s.oneIn(4) {
				r = s.atomically(r)
			}
			requests = append(requests, r)
		}
	}
	s.pipeline(requests...)
}

// watchRounds is how often watchJobs reads in one turn.
const watchRounds = 8

// watchJobs repeatedly reads the queue and then the jobs, as a worker does.
func (s *session) watchJobs() {
	for range watchRounds {
		for _, c := range []listType{jobQueues, jobs} {
			if s.do(c.read(s.activeListAt(0, c.keyKind, 0))).Outcome != Done {
				return
			}
		}
	}
}

// sendMixedPipeline sends one deep pipeline. Some pipelines use only a few keys, so that many of their requests depend
// on each other and go to the same node.
func (s *session) sendMixedPipeline() {
	first, width := s.rand.IntN(activeLists), pick(s, []int{1, 2, activeLists})
	types := pick(s, [][]listType{{jobs}, {jobQueues}, {jobs, jobQueues}, {jobs, jobQueues}})
	access := func() request {
		c, i := pick(s, types), (first+s.rand.IntN(width))%activeLists
		if s.oneIn(3) {
			return c.read(s.activeListAt(i, c.keyKind, 0))
		}
		return c.append(s.activeListAt(i, c.keyKind, 1), s.unique())
	}
	requests := make([]request, 1+s.rand.IntN(maxDeepPipeline))
	for i := range requests {
		switch s.rand.IntN(6) {
		case 0, 1, 2:
			requests[i] = access()
		case 3, 4:
			requests[i] = s.atomically(access())
		default:
			requests[i] = s.atomically(access(), access())
		}
	}
	s.pipeline(requests...)
}

var (
	jobs      = listType{jobKind, insertInto, readArray}
	jobQueues = listType{jobQueueKind, appendTo, readList}
)

func readJobOrQueue(key string) request {
	if strings.HasPrefix(key, jobKind+":") {
		return jobs.read(key)
	}
	return jobQueues.read(key)
}

// sometimesPipelined sends the request that next returns, and occasionally more of them in the same pipeline.
func (s *session) sometimesPipelined(next func() request) []*Op {
	requests := []request{next()}
	if s.oneIn(4) {
		for range s.rand.IntN(maxDeepPipeline / 2) {
			requests = append(requests, next())
		}
	}
	return s.pipeline(requests...)
}
