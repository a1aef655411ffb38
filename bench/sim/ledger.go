package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"time"
)

// ledger is a workload whose invariants can be checked on a copy of the keys, without the cluster. Each writer makes
// numbered entries, and begins one only after the previous one has been acknowledged. An entry is either a single key,
// or a transaction that writes two keys and transfers an amount between two accounts.
type ledger struct {
	stop    context.CancelFunc
	running sync.WaitGroup
	entries [ledgerWriters][]period // by writer and number, from the first attempt to the acknowledgement
}

const (
	ledgerWriters  = 4
	ledgerAccounts = 40
	// bulkyBytes is the size of the values of some entries. They make a node's changes too large for a manifest.
	bulkyBytes = 70 << 10
)

const transferScript = `redis.call('SET', KEYS[1], 1) redis.call('SET', KEYS[2], 1)
	redis.call('DECRBY', KEYS[3], ARGV[1]) return redis.call('INCRBY', KEYS[4], ARGV[1])`

func entryKey(writer, number int) string { return fmt.Sprintf("entry-%d-%d", writer, number) }

func receiptKey(writer, number int) string { return fmt.Sprintf("receipt-%d-%d", writer, number) }

func accountKey(number int) string { return fmt.Sprint("account-", number) }

func isTransfer(number int) bool { return number%3 == 0 }

// startLedger starts the writers, which use the machines that exist now.
func (c *cluster) startLedger() *ledger {
	ctx, stop := context.WithCancel(context.Background())
	l, machines := &ledger{stop: stop}, c.dataNodes()
	for writer := range ledgerWriters {
		r := rand.New(rand.NewPCG(c.random.Uint64(), 0))
		l.running.Go(func() {
			client := c.connect(machines[writer%len(machines)])
			defer func() { client.close() }()
			for number := 0; ctx.Err() == nil; number++ {
				began := time.Now()
				for ctx.Err() == nil && writeEntry(client, r, writer, number) != nil {
					client.close()
					time.Sleep(50 * time.Millisecond)
					client = c.connect(pick(r, machines))
				}
				if ctx.Err() == nil {
					l.entries[writer] = append(l.entries[writer], period{began, time.Now()})
				}
			}
		})
	}
	return l
}

// writeEntry makes one attempt. An entry may be repeated, because that keeps the invariants.
func writeEntry(client conn, r *rand.Rand, writer, number int) (err error) {
	entry, receipt, amount := entryKey(writer, number), receiptKey(writer, number), strconv.Itoa(1+r.IntN(100))
	from, to := accountKey(r.IntN(ledgerAccounts)), accountKey(r.IntN(ledgerAccounts))
	switch {
	case !isTransfer(number) && r.IntN(400) == 0:
		noise := make([]byte, bulkyBytes)
		for i := range noise {
			noise[i] = byte(r.Uint32())
		}
		_, err = client.do("SET", entry, string(noise))
	case !isTransfer(number):
		_, err = client.do("SET", entry, "1")
	case r.IntN(2) == 0:
		_, err = client.do("EVAL", transferScript, "4", entry, receipt, from, to, amount)
	default:
		_, err = client.pipeline([]string{"MULTI"}, []string{"MSET", entry, "1", receipt, "1"},
			[]string{"DECRBY", from, amount}, []string{"INCRBY", to, amount})
		if err == nil {
			_, err = client.do("EXEC")
		}
	}
	return err
}

// finish stops the writers.
func (l *ledger) finish() {
	l.stop()
	l.running.Wait()
}

// checkTransfers verifies that a copy of the keys has every transaction whole.
func (l *ledger) checkTransfers(keys map[string]string) error {
	sum := 0
	for number := range ledgerAccounts {
		balance, _ := strconv.Atoi(keys[accountKey(number)]) // An account that is missing has the balance 0.
		sum += balance
	}
	if sum != 0 {
		return fmt.Errorf("the balances add up to %d", sum)
	}
	for writer, entries := range l.entries {
		for number := range len(entries) + 1 {
			entry, receipt := entryKey(writer, number), receiptKey(writer, number)
			if isTransfer(number) && (keys[entry] == "") != (keys[receipt] == "") {
				return fmt.Errorf("it has only one of %s and %s", entry, receipt)
			}
		}
	}
	return nil
}

// checkOrder verifies that a copy of the keys shows one instant within a period: it has each writer's entries up to
// some number, which include those acknowledged before the period and none that began after it.
func (l *ledger) checkOrder(keys map[string]string, within period) error {
	for writer, entries := range l.entries {
		complete := true
		for number, entry := range entries {
			switch name, present := entryKey(writer, number), keys[entryKey(writer, number)] != ""; {
			case present && !complete:
				return fmt.Errorf("it has %s without the entry that was acknowledged before", name)
			case present && entry.from.After(within.to):
				return fmt.Errorf("it has %s, which began after the point was created", name)
			case !present && entry.to.Before(within.from):
				return fmt.Errorf("it lacks %s, which was acknowledged before the previous manifest existed", name)
			default:
				complete = present
			}
		}
	}
	return nil
}

// isLedgerKey reports whether a ledger has written the key.
func isLedgerKey(key string) bool {
	kind, _, _ := strings.Cut(key, "-")
	return kind == "entry" || kind == "receipt" || kind == "account"
}
