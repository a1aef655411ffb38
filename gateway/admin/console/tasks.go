package console

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
)

const (
	// stallAfter is how long a task may make no progress before it is reported as stalled.
	stallAfter = time.Minute
	// taskExpiry is how long the tracker's state stays valid without an update. After a longer gap, every job is
	// treated as new.
	taskExpiry = 3 * alertIntervalSeconds * time.Second
)

// jobsOf returns the cluster's long-running jobs: shard moves, and the jobs that the nodes report.
func jobsOf(st *control.ClusterStatus, nodes []stats.NodeReport) []stats.Job {
	jobs, keys := movesOf(st), int64(0)
	for i := range nodes {
		for _, s := range nodes[i].Shards {
			keys += s.Keys
		}
	}
	for i := range nodes {
		for _, j := range nodes[i].Jobs {
			if j.Left == stats.RemainingKeys {
				j.Left = max(0, keys-j.Done)
			}
			j.Name = health.NameOf(st, topology.MemberNumber(nodes[i].Number)) + ": " + j.Name
			jobs = append(jobs, j)
		}
	}
	return jobs
}

// movesOf summarizes shard moves as jobs. Each split and each draining node gets its own job, and the remaining moves
// are grouped by reason. Planned moves that have not started yet are included.
func movesOf(st *control.ClusterStatus) (jobs []stats.Job) {
	add := func(reasonCode string, from topology.MemberNumber, done, left, bytes int64) {
		job := stats.Job{Name: "Move shards", Reason: jobReason(reasonCode), Unit: "keys"}
		if reasonCode == "evacuate" {
			job.Name, job.Reason = "Drain "+
				health.NameOf(st, from), "The node is leaving, so its shards are moving to other nodes"
		}
		index := slices.IndexFunc(jobs, func(j stats.Job) bool { return j.Name == job.Name && j.Reason == job.Reason })
		if index < 0 {
			index, jobs = len(jobs), append(jobs, job)
		}
		jobs[index].Done += done
		jobs[index].Bytes += bytes
		jobs[index].Left += max(left, 0)
	}
	for i := range st.Moves {
		m := &st.Moves[i]
		switch {
		case m.SplitAt != 0:
			jobs = append(jobs, stats.Job{
				Name:   fmt.Sprintf("Split shard %d to %s", m.Shard, health.NameOf(st, m.To)),
				Reason: jobReason(m.Reason), Unit: "keys", Done: m.KeysSent, Left: max(m.KeysLeft, 0), Bytes: m.Bytes,
			})
		case m.KeysLeft == control.Unknown:
			add(m.Reason, m.From, 0, st.Shards[m.Shard].Keys, 0)
		default:
			add(m.Reason, m.From, m.KeysSent, m.KeysLeft, m.Bytes)
		}
	}
	for _, m := range st.Planned {
		// Skip planned splits and load-balancing moves, which happen only if the imbalance persists.
		if (m.Reason == "evacuate" || m.Reason == "slot_count") && m.Shard < len(st.Shards) &&
			st.Shards[m.Shard].To == 0 && m.SplitAt == 0 && m.From != m.To {
			add(m.Reason, m.From, 0, st.Shards[m.Shard].Keys, 0)
		}
	}
	return jobs
}

// replicationTasks returns the tasks that summarize the full syncs of all nodes. They never count as stalled, because
// one shard can take long, and each node's own job shows whether it makes progress.
func (t *taskTracker) replicationTasks(c *health.Cluster, now time.Time) []task {
	st := c.Status
	jobs := slices.DeleteFunc([]stats.Job{
		{Name: "Repair", Reason: "Copying under-replicated shards to new replicas", Left: int64(st.Sync.Repairing)},
		{Name: "Move replicas", Reason: "The old replicas stay until the new ones are in sync",
			Left: int64(st.Sync.Replacing)},
	}, func(j stats.Job) bool { return j.Left == 0 })
	tasks, _ := t.update(jobs, now)
	for i, j := range jobs {
		p := t.jobs[j.Name+j.Reason]
		tasks[i].Progress = fmt.Sprintf("%d of %s", p.total-p.left, health.Plural(fmt.Sprint(p.total), "shard"))
		if c.SyncWaitsForMemory() {
			tasks[i].SecondsLeft = -1
		} else if st.Sync.ETA != 0 {
			tasks[i].SecondsLeft = max(time.UnixMilli(st.Sync.ETA).Sub(now).Seconds(), 1)
		}
	}
	return tasks
}

func jobReason(code string) string {
	reason := health.MoveReason(code)
	return strings.ToUpper(reason[:1]) + reason[1:]
}

// taskTracker tracks the progress of jobs over time, to estimate how long they will take.
type taskTracker struct {
	jobs    map[string]*taskProgress
	updated time.Time
}

// taskProgress is the observed progress of one job.
type taskProgress struct {
	began, changed    time.Time // when the job was first seen, and when it last made progress
	initialLeft, left int64     // the work remaining at those times
	total             int64
	bytes             int64 // see stats.Job.Bytes
}

// update records the current state of the jobs, and returns each as a task, which is the form that the console
// displays. stalled names a job that has made no progress for stallAfter, if there is one.
func (t *taskTracker) update(jobs []stats.Job, now time.Time) (tasks []task, stalled string) {
	previous := t.jobs
	if now.Sub(t.updated) > taskExpiry {
		previous = nil
	}
	t.jobs, t.updated, tasks = map[string]*taskProgress{}, now, []task{}
	for _, j := range jobs {
		progress := previous[j.Name+j.Reason]
		if progress == nil {
			progress = &taskProgress{began: now, changed: now, initialLeft: j.Left, left: j.Left}
		}
		t.jobs[j.Name+j.Reason] = progress
		progress.total = max(progress.total, j.Done+j.Left)
		if j.Left != progress.left || j.Bytes != progress.bytes {
			progress.changed, progress.left, progress.bytes = now, j.Left, j.Bytes
		}
		if now.Sub(progress.changed) > stallAfter {
			stalled = j.Name
		}
		tasks = append(tasks, progress.task(&j, now))
	}
	return tasks, stalled
}

func (p *taskProgress) task(j *stats.Job, now time.Time) task {
	done := p.total - p.left
	t := task{Name: j.Name, Reason: j.Reason, SecondsLeft: -1, Fraction: float64(done) / float64(max(p.total, 1)),
		Progress: fmt.Sprintf("%s of %s %s", health.FormatCount(done), health.FormatCount(p.total), j.Unit)}
	if p.left < p.initialLeft && now.After(p.began) {
		rate := float64(p.initialLeft-p.left) / now.Sub(p.began).Seconds()
		t.SecondsLeft, t.Progress =
			float64(p.left)/rate, fmt.Sprintf("%s, %s per second", t.Progress, health.FormatCount(int64(rate)))
	}
	return t
}
