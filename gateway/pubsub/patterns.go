package pubsub

import (
	"cmp"
	"maps"
	"slices"

	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/data/glob"
	"github.com/troupedb/troupe/shard/reply"
)

const (
	// maxSearchPatterns and maxSearchPatternBytes limit the number and total size of a connection's search patterns. A
	// search pattern has text between two '*' characters, which makes it expensive to match (see glob.Searches).
	maxSearchPatterns     = 1024
	maxSearchPatternBytes = 64 << 10
	// baseSteps and stepsPerByte determine the budget for matching one message, measured in glob.Pattern steps. The
	// budget grows with the length of the channel name, so that a few patterns can always be matched against a long
	// name.
	baseSteps    = 1 << 18
	stepsPerByte = 4
	// yieldSteps is the amount of matching work above which PUBLISH yields. The event loop then serves other clients
	// before it runs the publisher's next command.
	yieldSteps = 1 << 14
	// maxBurstSteps take about a second. slowBurstSteps then replaces baseSteps; see burst.
	maxBurstSteps  = 1 << 28
	slowBurstSteps = 1 << 11
)

const errTooManyPatterns reply.Error = "ERR too many pattern subscriptions: patterns with text between two '*' are " +
	"limited to 1024 and to 64 KiB in total per connection"

func (h *Hub) matchBudget(name []byte) int {
	if h.slowBursts.Load() > 0 {
		return slowBurstSteps + stepsPerByte*len(name)
	}
	return baseSteps + stepsPerByte*len(name)
}

// burst counts the matching work for messages that cannot yield: a batch from another node, or the queued keyspace
// events. Once it has taken maxBurstSteps, it lowers the node's budget for each message until it ends. That disconnects
// the subscribers with the most expensive patterns, which would otherwise stall the node until it is failed over.
type burst struct {
	hub   *Hub
	steps int
}

func (b *burst) add(steps int) {
	if b.steps <= maxBurstSteps && b.steps+steps > maxBurstSteps {
		b.hub.slowBursts.Add(1)
	}
	b.steps += steps
}

func (b *burst) end() {
	if b.steps > maxBurstSteps {
		b.hub.slowBursts.Add(-1)
	}
}

// searchQuota tracks the number and total size of a connection's search patterns.
type searchQuota struct{ count, bytes int }

// add adds a pattern if sign is 1, and removes it if sign is -1.
func (q *searchQuota) add(p []byte, sign int) {
	if glob.Searches(p) {
		q.count += sign
		q.bytes += sign * len(p)
	}
}

// checkPatterns returns an error if the client may not subscribe to the patterns, and "" otherwise. It runs on the
// client's event loop.
func (h *Hub) checkPatterns(s *session.Session, patterns [][]byte) reply.Error {
	if slices.ContainsFunc(patterns, glob.TooComplex) {
		return reply.ErrPatternTooComplex
	}
	var quota searchQuota
	var subscribed map[string]uint64
	if sub := h.subscriber(s); sub != nil {
		quota, subscribed = sub.quota, sub.topics[patternKind]
	}
	seen := map[string]bool{}
	for _, p := range patterns {
		if _, exists := subscribed[string(p)]; exists || seen[string(p)] || !glob.Searches(p) {
			continue
		}
		quota.add(p, 1)
		if quota.count > maxSearchPatterns || quota.bytes > maxSearchPatternBytes {
			return errTooManyPatterns
		}
		seen[string(p)] = true
	}
	return ""
}

// matchLocal finds the patterns that match a channel name and have subscribers on this node, and appends them to list.
// If matching exceeds the budget, it starts over with matchFairly, and overBudget holds the subscribers that still have
// unevaluated patterns. The caller must hold h.mu.
func (h *Hub) matchLocal(list []*topic, name []byte) (matched []*topic, overBudget []*subscriber, steps int) {
	budget := h.matchBudget(name)
	for _, t := range h.patterns {
		if len(t.subs) > 0 && t.glob.Match(name, &budget) {
			list = append(list, t)
		}
		if budget < 0 {
			matched, overBudget = h.matchFairly(name)
			return matched, overBudget, 2 * h.matchBudget(name)
		}
	}
	return list, nil, h.matchBudget(name) - budget
}

// pendingPatterns holds a subscriber's patterns that have not been evaluated yet.
type pendingPatterns struct {
	sub      *subscriber
	patterns []string
}

// matchFairly restarts matching with a new budget. It divides the budget among the users, and each user's share among
// that user's connections, so a user gains nothing by opening more connections.
func (h *Hub) matchFairly(name []byte) (matched []*topic, overBudget []*subscriber) {
	users := map[string][]*pendingPatterns{}
	for _, sub := range h.sessions {
		if len(sub.topics[patternKind]) > 0 && !sub.isClosed() {
			users[sub.user] = append(users[sub.user],
				&pendingPatterns{sub, slices.Collect(maps.Keys(sub.topics[patternKind]))})
		}
	}
	evaluated := map[*topic]bool{}
	matchConnection := func(u *pendingPatterns, budget *int) bool {
		for ; len(u.patterns) > 0; u.patterns = u.patterns[1:] {
			t := h.topics[patternKind][u.patterns[0]]
			if evaluated[t] {
				continue
			}
			ok := t.glob.Match(name, budget)
			if *budget < 0 {
				return false
			}
			if evaluated[t] = true; ok {
				matched = append(matched, t)
			}
		}
		return true
	}
	budget := h.matchBudget(name)
	for _, user := range shareBudget(slices.Collect(maps.Keys(users)), &budget, func(user string, share *int) bool {
		users[user] = shareBudget(users[user], share, matchConnection)
		return len(users[user]) == 0
	}) {
		for _, u := range users[user] {
			overBudget = append(overBudget, u.sub)
		}
	}
	slices.SortFunc(matched, func(a, b *topic) int { return cmp.Compare(a.sequence, b.sequence) })
	return matched, overBudget
}

// shareBudget runs each job with an equal share of the budget. It then divides the unused budget among the unfinished
// jobs, and repeats until a round finishes no job. It returns the unfinished jobs, which are the most expensive ones.
func shareBudget[J any](jobs []J, budget *int, run func(job J, share *int) (finished bool)) []J {
	for prevJobs := 0; len(jobs) > 0 && len(jobs) != prevJobs && *budget > 0; {
		prevJobs = len(jobs)
		share := *budget / len(jobs)
		jobs = slices.DeleteFunc(jobs, func(job J) bool {
			remaining := share
			finished := run(job, &remaining)
			*budget -= share - max(remaining, 0)
			return finished
		})
	}
	return jobs
}
