package dispatcher

import (
	"github.com/troupedb/troupe/coordinator/dispatch"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// perform carries out an action, and returns the response if it is available immediately.
func (s *stripe) perform(action *dispatch.Action, now int64) *engine.SagaResponse {
	if action.Release != nil {
		s.release(action.Release, now)
	}
	switch {
	case action.Round != nil:
		return s.dispatch(action.Round, now)
	case action.Abort != nil:
		return s.abort(action.Abort)
	case action.Home != nil:
		return s.callHome(action.Home)
	}
	for i := range action.Notices {
		s.host.Do(&action.Notices[i])
	}
	return action.Response
}

// respond sends a response that was not available immediately, unless it is nil.
func (s *stripe) respond(resp *engine.SagaResponse) {
	if resp != nil {
		s.host.Respond(resp)
	}
}

func (s *stripe) release(r *dispatch.Release, now int64) {
	if log := s.host.Log(); log != nil && r.Kind == engine.TaskCommit {
		log.CommitSaga(changelog.Saga{ID: uint64(r.Saga), Attempt: r.Attempt})
	}
	if r.OnCommit != nil {
		r.OnCommit()
	}
	prefetched := 0
	for i := range r.Branches {
		if i == prefetched {
			prefetched += s.host.Prefetch(r.Saga, r.Branches[i:])
		}
		s.host.Do(r.Task(i, now))
	}
	s.mu.Lock()
	s.table.Released(r)
	s.mu.Unlock()
}

func (s *stripe) dispatch(r *dispatch.Round, now int64) *engine.SagaResponse {
	req, prefetched := r.Request(), 0
	for i := range req.Work {
		if i == prefetched {
			prefetched += s.host.Prefetch(req.Saga, req.Work[i:])
		}
		t := r.Task(i)
		t.Done = s.onTaskDone
		s.host.Do(t)
		r.Collect()
	}
	s.mu.Lock()
	action := s.table.Dispatched(r)
	s.mu.Unlock()
	return s.perform(&action, now)
}

// taskDone handles a task of a round that had to wait. It runs on the task's shard.
func (s *stripe) taskDone(t *engine.Task) {
	s.mu.Lock()
	resp := s.table.TaskDone(t)
	s.mu.Unlock()
	s.respond(resp)
}

func (s *stripe) abort(a *dispatch.Abort) *engine.SagaResponse {
	finish := func(results ...engine.TaskResult) *engine.SagaResponse {
		s.mu.Lock()
		defer s.mu.Unlock()
		return a.Finish(results...)
	}
	done := func(t *engine.Task) { s.respond(finish(t.Result)) }
	var results []engine.TaskResult
	for i := range a.Tasks {
		t := &a.Tasks[i]
		t.Done = done
		s.host.Do(t)
		if t.Result != engine.Waiting {
			results = append(results, t.Result)
		}
	}
	return finish(results...)
}

func (s *stripe) callHome(t *engine.Task) *engine.SagaResponse {
	t.Done = func(t *engine.Task) { s.respond(s.homeDone(t)) }
	s.host.Do(t)
	if t.Result == engine.Waiting {
		return nil
	}
	return s.homeDone(t)
}

func (s *stripe) homeDone(t *engine.Task) *engine.SagaResponse {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.table.HomeDone(t)
}
