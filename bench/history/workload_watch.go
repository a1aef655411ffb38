package history

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/gateway/resp/client"
)

const (
	accounts       = 6
	initialBalance = 100
	skewPairs      = 3

	// maxWatchedReads is the number of times that a client tries to read its watched keys. Retrying lets a transaction
	// begin during a fault and commit after it.
	maxWatchedReads = 4
)

// transfersTurn makes a transfer or audits all accounts. An account is a ledger: a list of entries "unique=balance" of
// which the last one counts.
func transfersTurn(ctx context.Context, s *session) {
	if s.oneIn(4) {
		s.do(s.atomically(readBalances(s)...))
		return
	}
	order := s.rand.Perm(accounts)
	from, to := s.key("account", order[0]), s.key("account", order[1])
	s.optimistically(ctx, []request{readLast(from), readLast(to)}, func(reads []*Op) []request {
		payer, payee := balanceOf(reads[0].steps[0].value), balanceOf(reads[1].steps[0].value)
		amount := s.rand.IntN(max(payer, 0) + 1)
		return []request{
			appendTo(from, fmt.Sprintf("%s=%d", s.unique(), payer-amount)),
			appendTo(to, fmt.Sprintf("%s=%d", s.unique(), payee+amount)),
		}
	})
}

// balanceOf returns the balance after a ledger entry, or the initial balance if entry is "".
func balanceOf(entry string) int {
	if entry == "" {
		return initialBalance
	}
	_, text, _ := strings.Cut(entry, "=")
	balance, _ := strconv.Atoi(text) // The checker reports a malformed entry as a value that nobody wrote.
	return balance
}

func readBalances(s *session) []request {
	reads := make([]request, accounts)
	for i := range reads {
		reads[i] = readLast(s.key("account", i))
	}
	return reads
}

func auditLedgers(s *session) []request {
	reads := readBalances(s)
	for i := range accounts {
		reads = append(reads, readList(s.key("account", i)))
	}
	return reads
}

// writeSkewTurn reads one key of a pair and appends to the other. Two such transactions in opposite directions write
// different keys, so only the protection of their reads keeps them from missing each other.
func writeSkewTurn(ctx context.Context, s *session) {
	pair, side := s.rand.IntN(skewPairs), s.rand.IntN(2)
	read := readLength(s.key("skew", 2*pair+side))
	write := appendTo(s.key("skew", 2*pair+1-side), s.unique())
	if s.oneIn(2) {
		s.do(s.atomically(read, write))
		return
	}
	s.optimistically(ctx, []request{read}, func([]*Op) []request { return []request{write} })
}

// optimistically watches and reads keys, thinks, and then sends the commands that update returns in a transaction.
// Half of the time it pipelines WATCH with the reads and ignores its reply, as many client libraries do.
func (s *session) optimistically(ctx context.Context, reads []request, update func(reads []*Op) []request) {
	args := []string{"WATCH"}
	for _, r := range reads {
		args = append(args, r.steps[0].key)
	}
	watch := plain(client.Simple, args...)

	var seen []*Op
	if s.oneIn(2) {
		seen = ifAllDone(s.pipeline(append([]request{watch}, reads...)...)[1:])
	} else if s.do(watch).Outcome != Done {
		s.unwatch()
		return
	}
	for attempt := 0; seen == nil && attempt < maxWatchedReads && s.socket != nil && s.think(ctx); attempt++ {
		seen = ifAllDone(s.pipeline(reads...))
	}
	if seen == nil || !s.think(ctx) {
		s.unwatch()
		return
	}
	s.do(multi(update(seen)...).guardedBy(seen))
}

// ifAllDone returns ops if all of them are done, and nil otherwise.
func ifAllDone(ops []*Op) []*Op {
	if slices.ContainsFunc(ops, func(op *Op) bool { return op.Outcome != Done }) {
		return nil
	}
	return ops
}

// unwatch ensures that the session's next transaction is not subject to an earlier WATCH.
func (s *session) unwatch() {
	if s.socket != nil && s.do(plain(client.Simple, "UNWATCH")).Outcome != Done {
		s.disconnect()
	}
}
