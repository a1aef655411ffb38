package load

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/bench/load/drive"
	"github.com/troupedb/troupe/bench/load/workload"
)

// sweepTime is how long the deletion of a run's keys may take: a hundred million of them
// are deleted in about two minutes.
const deleteKeysTimeout = 3 * time.Minute

// trace is a request that has written to the target, or may have.
type sentCommand struct {
	args     []string
	shape    workload.Shape
	standard bool // redis-benchmark may have sent it, in words of its own
}

// leave notes what a workload sends, so that its keys can be found again.
func (r *run) recordKeys(w workload.Workload, shape workload.Shape) {
	requests := w.Request
	if w.Prefill != nil {
		requests = slices.Concat(requests, w.Prefill.Request)
	}
	for _, args := range requests {
		r.sent = append(r.sent, sentCommand{args, shape, w.RedisBenchmarkTest != "" && r.cfg.Driver == DriverRedisBenchmark})
	}
}

// sweep deletes the keys that this run has written to the target, and no others, so that
// the next run finds the server as this one did. It does so also if ctx has ended.
func (r *run) deleteKeys(ctx context.Context) error {
	if r.cfg.KeepKeys || len(r.sent) == 0 || r.cfg.TargetNodes > 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), deleteKeysTimeout)
	defer cancel()
	keys := map[string]workload.Shape{}
	for _, t := range r.sent {
		names, err := r.sides[0].KeysOf(ctx, t.args)
		if err != nil {
			return fmt.Errorf("finding the keys of this run: %w", err)
		}
		for _, name := range names {
			if keys[name].Keys < t.shape.Keys {
				keys[name] = t.shape
			}
			if own, _, drawn := strings.Cut(name, ":"); drawn && t.standard {
				keys[own] = t.shape
			}
		}
	}
	return r.progress.during("deleting the keys of this run", func() error {
		if err := r.unlink(ctx, keys); err != nil {
			return fmt.Errorf("deleting the keys of this run: %w", err)
		}
		return nil
	})
}

// unlink deletes keys, or all that their names stand for.
func (r *run) unlink(ctx context.Context, keys map[string]workload.Shape) error {
	job, err := r.newJob(ctx, r.sides[0], workload.Workload{}, 1)
	if err != nil {
		return err
	}
	var single workload.Prefill // one job for all names of one key each: a job opens connections
	for _, name := range slices.Sorted(maps.Keys(keys)) {
		request := []string{"UNLINK", name}
		k, drawn := workload.NewKey(name)
		if !drawn {
			single.Request = append(single.Request, request)
			continue
		}
		job.Shape = keys[name]
		if _, err := (drive.Builtin{}).Prefill(ctx, job, workload.Prefill{Request: [][]string{request}, Key: name, Over: k.Space}); err != nil {
			return err
		}
	}
	if len(single.Request) > 0 {
		job.Shape.Keys, job.Slots = 1, nil
		_, err = drive.Builtin{}.Prefill(ctx, job, single)
	}
	return err
}
