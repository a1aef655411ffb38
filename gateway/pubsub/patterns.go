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
	// maxSearchPatterns and maxSearchPatternBytes are one connection's quota of patterns for which glob.Searches is true.
	maxSearchPatterns     = 1024
	maxSearchPatternBytes = 64 << 10
	// baseSteps and stepsPerByte make up the budget for matching one message, in the steps of glob.Pattern. It grows with
	// the channel name so that a few patterns can search a name of any length.
	baseSteps    = 1 << 18
	stepsPerByte = 4
	// yieldSteps is the work after which PUBLISH lets the event loop serve others before the client's next command.
	yieldSteps = 1 << 14
)

const errTooManyPatterns reply.Error = "ERR too many pattern subscriptions: a connection may have 1024 patterns with " +
	"text between two '*', with 64 KiB in total"

func matchBudget(name []byte) int { return baseSteps + stepsPerByte*len(name) }

// searchQuota is how much of its quota a connection uses.
type searchQuota struct{ count, bytes int }

// add adds a pattern if sign is 1, and removes it if sign is -1.
func (q *searchQuota) add(p []byte, sign int) {
	if glob.Searches(p) {
		q.count += sign
		q.bytes += sign * len(p)
	}
}

// patternRefusal returns why a client may not subscribe to the patterns, or "" if it may. It runs on the client's loop.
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
		if _, has := subscribed[string(p)]; has || seen[string(p)] || !glob.Searches(p) {
			continue
		}
		if quota.add(p, 1); quota.count > maxSearchPatterns || quota.bytes > maxSearchPatternBytes {
			return errTooManyPatterns
		}
		seen[string(p)] = true
	}
	return ""
}

// matchHere appends to list the patterns that match a channel name and have subscribers on this node. If that exceeds
// the budget, heavy holds the subscribers whose patterns were not all matched. The caller holds the lock.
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

// matchFairly starts over with a new budget, which it divides among the users, and each user's share among that user's
// connections. A user therefore gains nothing by opening more connections.
func (h *Hub) matchFairly(name []byte) (matched []*topic, overBudget []*subscriber) {
	users := map[string][]*unmatched{}
	for _, sub := range h.sessions {
		if len(sub.topics[patternKind]) > 0 && !sub.isClosed() {
			users[sub.user] = append(users[sub.user], &unmatched{sub, slices.Collect(maps.Keys(sub.topics[patternKind]))})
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

// divide runs each job with an equal share of the budget, and then divides what is left among the unfinished jobs, for
// as long as some job finishes. It returns the unfinished jobs, which are those that need the most.
func shareBudget[J any](jobs []J, budget *int, run func(job J, share *int) (finished bool)) []J {
	for before := 0; len(jobs) > 0 && len(jobs) != before && *budget > 0; {
		before = len(jobs)
		share := *budget / len(jobs)
		jobs = slices.DeleteFunc(jobs, func(job J) bool {
			left := share
			finished := run(job, &left)
			*budget -= share - max(left, 0)
			return finished
		})
	}
	return jobs
}
