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
	// maxSearchPatterns and maxSearchPatternBytes limit, per connection, the patterns that are expensive to match
	// because they have text between two '*' (see glob.Searches).
	maxSearchPatterns     = 1024
	maxSearchPatternBytes = 64 << 10
	// baseSteps and stepsPerByte make up the budget for matching one message, measured in glob.Pattern steps. The
	// budget grows with the channel name so that a few patterns can search a name of any length.
	baseSteps    = 1 << 18
	stepsPerByte = 4
	// yieldSteps is the amount of matching work after which PUBLISH lets the event loop serve other clients before the
	// publisher's next command.
	yieldSteps = 1 << 14
)

const errTooManyPatterns reply.Error = "ERR too many pattern subscriptions: patterns with text between two '*' are " +
	"limited to 1024 and to 64 KiB in total per connection"

func matchBudget(name []byte) int { return baseSteps + stepsPerByte*len(name) }

// searchQuota tracks how much of its pattern quota a connection uses.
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
		if quota.add(p, 1); quota.count > maxSearchPatterns || quota.bytes > maxSearchPatternBytes {
			return errTooManyPatterns
		}
		seen[string(p)] = true
	}
	return ""
}

// matchLocal appends to list the patterns that match a channel name and have subscribers on this node. If matching
// exceeds the budget, overBudget holds the subscribers whose patterns were not all evaluated. The caller must hold
// h.mu.
func (h *Hub) matchLocal(list []*topic, name []byte) (matched []*topic, overBudget []*subscriber, steps int) {
	budget := matchBudget(name)
	for _, t := range h.patterns {
		if len(t.subs) > 0 && t.glob.Match(name, &budget) {
			list = append(list, t)
		}
		if budget < 0 {
			matched, overBudget = h.matchFairly(name)
			return matched, overBudget, 2 * matchBudget(name)
		}
	}
	return list, nil, matchBudget(name) - budget
}

// unmatched holds the patterns of a subscriber that remain to be matched.
type unmatched struct {
	sub      *subscriber
	patterns []string
}

// matchFairly restarts matching with a new budget. It divides the budget among the users, and each user's share among
// that user's connections, so a user gains nothing by opening more connections.
func (h *Hub) matchFairly(name []byte) (matched []*topic, overBudget []*subscriber) {
	users := map[string][]*unmatched{}
	for _, sub := range h.sessions {
		if len(sub.topics[patternKind]) > 0 && !sub.isClosed() {
			users[sub.user] = append(users[sub.user],
				&unmatched{sub, slices.Collect(maps.Keys(sub.topics[patternKind]))})
		}
	}
	decided := map[*topic]bool{}
	matchConnection := func(u *unmatched, budget *int) bool {
		for ; len(u.patterns) > 0; u.patterns = u.patterns[1:] {
			t := h.topics[patternKind][u.patterns[0]]
			if decided[t] {
				continue
			}
			ok := t.glob.Match(name, budget)
			if *budget < 0 {
				return false
			}
			if decided[t] = true; ok {
				matched = append(matched, t)
			}
		}
		return true
	}
	budget := matchBudget(name)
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

// shareBudget runs each job with an equal share of the budget, and redistributes the remainder among the unfinished
// jobs for as long as some job finishes. It returns the unfinished jobs, which are the most expensive ones.
func shareBudget[J any](jobs []J, budget *int, run func(job J, share *int) (finished bool)) []J {
	for before := 0; len(jobs) > 0 && len(jobs) != before && *budget > 0; {
		before = len(jobs)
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
