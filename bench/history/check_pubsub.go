package history

import "slices"

// checkSubscriptions checks that each subscriber received the published messages once, in order and completely.
func (c *checker) checkSubscriptions(subscriptions []*Subscription) {
	published := c.accesses(func(s *step) bool { return s.kind == stepPublish })
	index := map[string]int{}
	for i, p := range published {
		index[p.value] = i
	}
	for _, sub := range subscriptions {
		var arrivals []int // indexes into published
		received := map[string]bool{}
		for _, value := range sub.Messages {
			switch i, known := index[value]; {
			case !known:
				c.report(Garbage, nil, "%v received %q, which nobody published", sub, value)
			case received[value]:
				c.report(Duplicate, []*txn{published[i].txn}, "%v received %s twice", sub, value)
			case published[i].txn.outcome == NotExecuted:
				c.report(AbortedRead, []*txn{published[i].txn}, "%v received %s, which was refused", sub, value)
			default:
				arrivals, received[value] = append(arrivals, i), true
				if c.options.Lost == nil && len(c.options.Rollbacks) == 0 {
					published[i].txn.committed = true // A transaction's messages are sent after its commit.
				}
			}
		}
		c.checkMessageOrder(sub, published, arrivals)
		for _, p := range published {
			if sub.From < p.txn.Call && p.txn.returned() < sub.Until && c.healthy(p.txn) && !received[p.value] {
				c.report(MissedMessage, []*txn{p.txn}, "%v did not receive %s", sub, p.value)
			}
		}
	}
}

// checkMessageOrder compares each message with those that were sent after it but arrived before it. published is in the
// order of sending, and arrivals holds indexes into it.
func (c *checker) checkMessageOrder(sub *Subscription, published []access, arrivals []int) {
	arrived, newest := map[int]bool{}, -1
	for _, i := range arrivals {
		for j := i + 1; j <= newest; j++ {
			if first, second := published[i], published[j]; arrived[j] && c.mustArriveFirst(first.txn, second.txn) {
				c.report(MessageOrder, []*txn{first.txn, second.txn}, "%v received %s before %s",
					sub, second.value, first.value)
			}
		}
		arrived[i], newest = true, max(newest, i)
	}
}

// mustArriveFirst reports whether a message of first must precede one that second sent later. A publisher does not wait
// for an unresponsive node, so during a failure that holds only for messages that one node sends.
func (c *checker) mustArriveFirst(first, second *txn) bool {
	sameSender := first.Addr == second.Addr && first.publishesOnOwnNode() && second.publishesOnOwnNode()
	return first == second ||
		(second.follows == first.Op || first.returned() < second.Call) && (sameSender || c.healthy(first))
}

// publishesOnOwnNode reports whether the node at op.Addr sends the operation's messages. A script, or a transaction
// with keys, may publish on the node that has its keys instead.
func (op *Op) publishesOnOwnNode() bool {
	return !slices.ContainsFunc(op.Commands, func(args []string) bool {
		return !slices.Contains([]string{"PUBLISH", "SPUBLISH", "MULTI", "EXEC"}, args[0])
	})
}

func (c *checker) healthy(t *txn) bool { return c.options.Degraded == nil || !c.options.Degraded(t.Op) }
