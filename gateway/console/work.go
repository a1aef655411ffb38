package console

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/gateway/figures"
	"github.com/troupedb/troupe/gateway/health"
	"github.com/troupedb/troupe/gateway/session"
)

const (
	// stallAfter is for how long a job may make no progress before somebody should look.
	stallAfter = time.Minute
	// forgetAfter is after what time without a look a job of the same name is taken for another one.
	forgetAfter = 3 * alertEvery * time.Second
)

// jobsOf returns what the cluster is doing that takes long.
func jobsOf(st *session.ClusterStatus, nodes []figures.Node) []figures.Job {
	all, keys := movesOf(st), int64(0)
	for i := range nodes {
		for _, s := range nodes[i].Shards {
			keys += s.Keys
		}
	}
	for i := range nodes {
		for _, j := range nodes[i].Jobs {
			if j.Left == figures.OtherKeys {
				j.Left = max(0, keys-j.Done)
			}
			j.What = health.NameOf(st, directory.MemberNumber(nodes[i].Number)) + ": " + j.What
			all = append(all, j)
		}
	}
	return all
}

// movesOf returns a job for each node that is drained, and one for each other reason for which shards move. Moves that
// have not begun count, too.
func movesOf(st *session.ClusterStatus) (all []figures.Job) {
	add := func(why string, from directory.MemberNumber, done, left int64) {
		reason := health.Reason(why)
		job := figures.Job{What: "Move shards", Why: strings.ToUpper(reason[:1]) + reason[1:], Unit: "keys"}
		if why == "evacuate" {
			job.What, job.Why = "Drain "+health.NameOf(st, from), "It leaves the cluster, so the others take its shards"
		}
		at := slices.IndexFunc(all, func(j figures.Job) bool { return j.What == job.What && j.Why == job.Why })
		if at < 0 {
			at, all = len(all), append(all, job)
		}
		all[at].Done += done
		all[at].Left += max(left, 0)
	}
	for i := range st.Moves {
		m := &st.Moves[i]
		if m.KeysLeft == session.Unknown {
			add(m.Why, m.From, 0, st.Shards[m.Shard].Keys)
		} else {
			add(m.Why, m.From, m.KeysSent, m.KeysLeft)
		}
	}
	for _, m := range st.Planned {
		// Moves for load wait until that has lasted, so they may never come.
		if (m.Why == "evacuate" || m.Why == "even") && m.Shard < len(st.Shards) && st.Shards[m.Shard].To == 0 {
			add(m.Why, m.From, 0, st.Shards[m.Shard].Keys)
		}
	}
	return all
}

// progress remembers how far jobs were, to tell how long they will take.
type progress struct {
	jobs   map[string]*course
	looked time.Time
}

// course is what was seen of one job.
type course struct {
	began, moved time.Time // when it was seen first, and when it had changed last
	first, left  int64     // what was left at these times
	all          int64
}

// look returns how far jobs are, and names one that has stalled.
func (p *progress) look(jobs []figures.Job, now time.Time) (all []work, stalled string) {
	before := p.jobs
	if now.Sub(p.looked) > forgetAfter {
		before = nil
	}
	p.jobs, p.looked, all = map[string]*course{}, now, []work{}
	for _, j := range jobs {
		c := before[j.What+j.Why]
		if c == nil {
			c = &course{began: now, moved: now, first: j.Left, left: j.Left}
		}
		p.jobs[j.What+j.Why] = c
		if c.all = max(c.all, j.Done+j.Left); j.Left != c.left {
			c.moved, c.left = now, j.Left
		}
		if now.Sub(c.moved) > stallAfter {
			stalled = j.What
		}
		all = append(all, c.work(&j, now))
	}
	return all, stalled
}

func (c *course) work(j *figures.Job, now time.Time) work {
	done := c.all - c.left
	w := work{What: j.What, Why: j.Why, Left: -1, Part: float64(done) / float64(max(c.all, 1)),
		Says: fmt.Sprintf("%s of %s %s", health.Exact(done), health.Exact(c.all), j.Unit)}
	if c.left < c.first && now.After(c.began) {
		rate := float64(c.first-c.left) / now.Sub(c.began).Seconds()
		w.Left, w.Says = float64(c.left)/rate, fmt.Sprintf("%s, %s a second", w.Says, health.Exact(int64(rate)))
	}
	return w
}
