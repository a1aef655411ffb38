package console

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/stats"
)

const (
	// stallAfter is how long a task may make no progress before it is reported as stalled.
	stallAfter = time.Minute
	// taskExpiry is the gap between updates after which a task with the same name counts as a new task.
	taskExpiry = 3 * alertIntervalSeconds * time.Second
)

// jobsOf returns the long-running jobs of the cluster.
func jobsOf(st *session.ClusterStatus, nodes []stats.Node) []stats.Job {
	all, keys := movesOf(st), int64(0)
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
			all = append(all, j)
		}
	}
	return all
}

// movesOf returns one job for each draining node, and one for each other reason for moving shards. It includes planned
// moves that have not started.
func movesOf(st *session.ClusterStatus) (all []stats.Job) {
	add := func(why string, from topology.MemberNumber, done, left int64) {
		reason := health.MoveReason(why)
		job := stats.Job{Name: "Move shards", Reason: strings.ToUpper(reason[:1]) + reason[1:], Unit: "keys"}
		if why == "evacuate" {
			job.Name, job.Reason = "Drain "+
				health.NameOf(st, from), "The node is leaving, so its shards are moving to other nodes"
		}
		at := slices.IndexFunc(all, func(j stats.Job) bool { return j.Name == job.Name && j.Reason == job.Reason })
		if at < 0 {
			at, all = len(all), append(all, job)
		}
		all[at].Done += done
		all[at].Left += max(left, 0)
	}
	for i := range st.Moves {
		m := &st.Moves[i]
		if m.KeysLeft == session.Unknown {
			add(m.Reason, m.From, 0, st.Shards[m.Shard].Keys)
		} else {
			add(m.Reason, m.From, m.KeysSent, m.KeysLeft)
		}
	}
	for _, m := range st.Planned {
		// Skip planned load-balancing moves, which happen only if the imbalance persists.
		if (m.Reason == "evacuate" || m.Reason == "shard_count") && m.Shard < len(st.Shards) &&
			st.Shards[m.Shard].To == 0 {
			add(m.Reason, m.From, 0, st.Shards[m.Shard].Keys)
		}
	}
	return all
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
}

// update returns the progress of the jobs, and the name of a stalled one, if any.
func (p *taskTracker) update(jobs []stats.Job, now time.Time) (all []task, stalled string) {
	before := p.jobs
	if now.Sub(p.updated) > taskExpiry {
		before = nil
	}
	p.jobs, p.updated, all = map[string]*taskProgress{}, now, []task{}
	for _, j := range jobs {
		c := before[j.Name+j.Reason]
		if c == nil {
			c = &taskProgress{began: now, changed: now, initialLeft: j.Left, left: j.Left}
		}
		p.jobs[j.Name+j.Reason] = c
		if c.total = max(c.total, j.Done+j.Left); j.Left != c.left {
			c.changed, c.left = now, j.Left
		}
		if now.Sub(c.changed) > stallAfter {
			stalled = j.Name
		}
		all = append(all, c.task(&j, now))
	}
	return all, stalled
}

func (c *taskProgress) task(j *stats.Job, now time.Time) task {
	done := c.total - c.left
	w := task{Name: j.Name, Reason: j.Reason, SecondsLeft: -1, Fraction: float64(done) / float64(max(c.total, 1)),
		Progress: fmt.Sprintf("%s of %s %s", health.FormatCount(done), health.FormatCount(c.total), j.Unit)}
	if c.left < c.initialLeft && now.After(c.began) {
		rate := float64(c.initialLeft-c.left) / now.Sub(c.began).Seconds()
		w.SecondsLeft, w.Progress =
			float64(c.left)/rate, fmt.Sprintf("%s, %s per second", w.Progress, health.FormatCount(int64(rate)))
	}
	return w
}
