package saga

// FollowsUp reports whether the call's plan has a FollowUp.
func (e *Env) FollowsUp(call *Call) bool {
	p := e.registry.plans[call.Cmd.ID]
	return p != nil && p.FollowUp != nil
}

// runFollowUps runs the further rounds of a batch of plans, whose first round had the given steps. The calls must
// appear to run in sequence, so the batch is split if a call needs a key that a later one has already used.
func runFollowUps(t *Tx, steps []Step) {
	batch := t.Call.Batch
	ends := make([]int, len(batch.parts))
	for i, p := range batch.parts {
		ends[i] = p.steps
	}
	rounds := []batchRound{{steps, ends}}
	for {
		next := rounds[len(rounds)-1].followUp(t)
		if len(next.steps) == 0 {
			return
		}
		if next.isOvertakenIn(rounds) {
			panic(escalate{})
		}
		t.Do(next.steps)
		rounds = append(rounds, next)
	}
}

// batchRound holds the steps of one round, in the order of the batch's calls.
type batchRound struct {
	steps []Step
	ends  []int // the end offset of each call's steps
}

// calls iterates over the indexes of the calls, with their steps.
func (r batchRound) calls(yield func(int, []Step) bool) {
	from := 0
	for i, to := range r.ends {
		if !yield(i, r.steps[from:to]) {
			return
		}
		from = to
	}
}

// followUp returns the round after r.
func (r batchRound) followUp(t *Tx) (next batchRound) {
	batch, callTx := t.Call.Batch, Tx{env: t.env, slots: t.slots, time: t.time, DB: t.DB, Out: t.Out}
	for i, steps := range r.calls {
		if call, plan := &batch.Calls[i], batch.parts[i].plan; len(steps) > 0 && plan.FollowUp != nil {
			callTx.Args, callTx.Cmd, callTx.Call = call.Args, call.Cmd, call
			next.steps = append(next.steps, plan.FollowUp(&callTx, steps)...)
		}
		next.ends = append(next.ends, len(next.steps))
	}
	return next
}

// isOvertakenIn reports whether a step of r has a key that a later call has used in one of the earlier rounds.
func (r batchRound) isOvertakenIn(earlier []batchRound) bool {
	firstCall := map[string]int{} // by key
	for i, steps := range r.calls {
		for j := range steps {
			key := string(steps[j].Args[steps[j].Key])
			if _, seen := firstCall[key]; !seen {
				firstCall[key] = i
			}
		}
	}
	for _, round := range earlier {
		for i, steps := range round.calls {
			for j := range steps {
				s := &steps[j]
				if s.Key == 0 { // It uses all keys of a shard.
					return true
				}
				if first, found := firstCall[string(s.Args[s.Key])]; found && first < i {
					return true
				}
			}
		}
	}
	return false
}
