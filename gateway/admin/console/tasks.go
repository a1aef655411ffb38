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
	// stallAfter is for how long a job may make no progress before somebody should look.
	stallAfter = time.Minute
	// forgetAfter is after what time without a look a job of the same name is taken for another one.
	taskExpiry = 3 * alertIntervalSeconds * time.Second
)

// jobsOf returns what the cluster is doing that takes long.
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

// movesOf returns a job for each node that is drained, and one for each other reason for which shards move. Moves that
// have not begun count, too.
func movesOf(st *session.ClusterStatus) (all []stats.Job) {
	add := func(why string, from topology.MemberNumber, done, left int64) {
		reason := health.MoveReason(why)
		job := stats.Job{Name: "Move shards", Reason: strings.ToUpper(reason[:1]) + reason[1:], Unit: "keys"}
		if why == "evacuate" {
			job.Name, job.Reason = "Drain "+health.NameOf(st, from), "It leaves the cluster, so the others take its shards"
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
		// Moves for load wait until that has lasted, so they may never come.
		if (m.Reason == "evacuate" || m.Reason == "even") && m.Shard < len(st.Shards) && st.Shards[m.Shard].To == 0 {
			add(m.Reason, m.From, 0, st.Shards[m.Shard].Keys)
		}
	}
	return all
}

// progress remembers how far jobs were, to tell how long they will take.
type taskTracker struct {
	jobs    map[string]*taskProgress
	updated time.Time
}

// course is what was seen of one job.
type taskProgress struct {
	began, changed    time.Time // when it was seen first, and when it had changed last
	initialLeft, left int64     // what was left at these times
	total             int64
}

// look returns how far jobs are, and names one that has stalled.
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
		w.SecondsLeft, w.Progress = float64(c.left)/rate, fmt.Sprintf("%s, %s a second", w.Progress, health.FormatCount(int64(rate)))
	}
	return w
}
