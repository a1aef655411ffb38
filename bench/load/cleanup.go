package load

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/troupedb/troupe/bench/load/drive"
	"github.com/troupedb/troupe/bench/load/workload"
)

// deleteKeysTimeout limits the deletion of a run's keys. Deleting 100 million keys takes about two minutes.
const deleteKeysTimeout = 3 * time.Minute

// sentCommand is a command that may have written keys to the target.
type sentCommand struct {
	args  []string
	shape workload.Shape
}

// recordKeys records the commands of a workload, so that deleteKeys can find their keys.
func (r *run) recordKeys(w workload.Workload, shape workload.Shape) {
	requests := w.Request
	if w.Prefill != nil {
		requests = slices.Concat(requests, w.Prefill.Request)
	}
	for _, args := range requests {
		r.sent = append(r.sent, sentCommand{args, shape})
	}
}

// deleteKeys deletes exactly the keys that this run wrote to the target, which leaves the server as it was found. It
// runs even if ctx has been cancelled.
func (r *run) deleteKeys(ctx context.Context) error {
	if r.cfg.KeepKeys || len(r.sent) == 0 || r.cfg.TargetNodes > 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), deleteKeysTimeout)
	defer cancel()
	keys := map[string]workload.Shape{}
	for _, cmd := range r.sent {
		names, err := r.sides[0].KeysOf(ctx, cmd.args)
		if err != nil {
			return fmt.Errorf("finding the benchmark's keys: %w", err)
		}
		for _, name := range names {
			if keys[name].Keys < cmd.shape.Keys {
				keys[name] = cmd.shape
			}
		}
	}
	return r.progress.during("deleting the benchmark's keys", func() error {
		if err := r.unlink(ctx, keys); err != nil {
			return fmt.Errorf("deleting the benchmark's keys: %w", err)
		}
		return nil
	})
}

// unlink deletes the given keys. A name with a placeholder stands for every key that it can expand to.
func (r *run) unlink(ctx context.Context, keys map[string]workload.Shape) error {
	job, err := r.newJob(ctx, r.sides[0], workload.Workload{}, 1)
	if err != nil {
		return err
	}
	var single workload.Prefill // names without placeholders share one job, because each job opens connections
	for _, name := range slices.Sorted(maps.Keys(keys)) {
		request := []string{"UNLINK", name}
		k, hasPlaceholder := workload.NewKey(name)
		if !hasPlaceholder {
			single.Request = append(single.Request, request)
			continue
		}
		job.Shape = keys[name]
		if _, err := (drive.Builtin{}).Prefill(ctx, job,
			workload.Prefill{Request: [][]string{request}, Key: name, Over: k.Space}); err != nil {
			return err
		}
	}
	if len(single.Request) > 0 {
		job.Shape.Keys, job.Slots = 1, nil
		_, err = drive.Builtin{}.Prefill(ctx, job, single)
	}
	return err
}
