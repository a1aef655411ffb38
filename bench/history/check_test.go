package history

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/gateway/resp/client"
)

// A builder makes a history by hand. Each operation returns before the next one is called, unless overlap is used.
// Operation i takes place in second i.
type builder struct{ History }

func (b *builder) add(outcome Outcome, steps ...step) *Op {
	n := len(b.Ops)
	op := &Op{ID: n, Workload: b.Workloads[0], Call: int64(2 * n), Return: int64(2*n + 1), Start: second(n),
		End: second(n), Outcome: outcome, steps: steps}
	for i := range steps {
		steps[i].observed = steps[i].observed && outcome == Done
	}
	b.Ops = append(b.Ops, op)
	return op
}

func (b *builder) done(steps ...step) *Op { return b.add(Done, steps...) }
func (b *builder) end(steps ...step)      { b.done(steps...).final = true }

func (b *builder) toldUnknown(steps ...step) { b.add(Unknown, steps...).Error = "UNKNOWN outcome" }

func overlap(first, last *Op) { first.Return = last.Return }
func second(n int) time.Time  { return time.Unix(int64(n), 0) }

func app(key, value string) step      { return step{kind: stepAppend, key: key, value: value} }
func put(key, value string) step      { return step{kind: stepSet, key: key, value: value} }
func push(key, value string) step     { return step{kind: stepPush, key: key, value: value} }
func skip(s step) step                { s.skipped = true; return s }
func read(key, values string) step    { return saw(stepRead, key, "", values) }
func holds(key, values string) step   { return saw(stepContents, key, "", values) }
func get(key, value string) step      { return saw(stepGet, key, value, "") }
func last(key, value string) step     { return saw(stepLast, key, value, "") }
func move(key, value string) step     { return saw(stepMove, key, value, "") }
func pop(value string) step           { return saw(stepPop, "q", value, "") }
func deliver(name, entry string) step { return saw(stepDeliver, "s", name, entry) }
func incr(n int) step                 { return step{kind: stepIncrement, key: "n", version: n, observed: true} }
func count(n int) step                { return step{kind: stepCount, key: "n", version: n, observed: true} }
func ack(id string) step              { return step{kind: stepAck, key: "s", value: id, version: 1, observed: true} }

func found(key, value string) step { return saw(stepGetExpiring, key, value, "") }
func clock(millis int) step        { return step{kind: stepTime, version: 1000 * millis, observed: true} }

func expiring(key, value string, millis int) step {
	return step{kind: stepSetExpiring, key: key, value: value, ttl: time.Duration(millis) * time.Millisecond}
}

func saw(kind stepKind, key, value, values string) step {
	return step{kind: kind, key: key, value: value, values: strings.Fields(values), observed: true}
}

// groupState returns the final state of a stream whose entries 1 and 2 have both been delivered.
func groupState(pending string) []step {
	return []step{saw(stepEntries, "s", "", "1=a 2=b"), saw(stepPending, "s", "", pending),
		saw(stepLastDelivered, "s", "2", "")}
}

func ring(first, rest string) []step {
	return []step{holds("a", first), holds("b", rest), holds("c", ""), holds("d", "")}
}

var (
	rollback       = CheckOptions{Rollbacks: []Rollback{{From: second(1), To: second(2)}}}
	skewed         = CheckOptions{ClockSkew: time.Second}
	yIsLost        = CheckOptions{Lost: func(key string) bool { return key == "y" }}
	durableYIsLost = CheckOptions{Lost: yIsLost.Lost, LostDurableShards: true}
)

// checkCases lists histories and the first anomaly that each must yield, which is "" if it is valid.
var checkCases = []struct {
	name     string
	workload Workload
	options  CheckOptions
	want     Kind
	build    func(b *builder)
}{
	{name: "a flush misses a shard", want: Torn, build: func(b *builder) {
		b.done(step{kind: stepReplaceKeys, key: "1"})
		b.end(saw(stepKeys, "1", "", "old:1 new:1"))
	}},
	{name: "a key expires on time", build: func(b *builder) {
		b.done(expiring("x", "a", 1500))
		b.done(found("x", "a"))
		b.end(found("x", ""))
	}},
	{name: "a key expires early", want: EarlyExpiry, build: func(b *builder) {
		b.done(expiring("x", "a", 1500))
		b.end(found("x", ""))
	}},
	{name: "a key expires early within the skew", options: skewed, build: func(b *builder) {
		b.done(expiring("x", "a", 1500))
		b.end(found("x", ""))
	}},
	{name: "an unknown write may have shortened the time to live", build: func(b *builder) {
		b.add(Unknown, expiring("x", "a", 5))
		b.done(expiring("x", "b", 1500))
		b.end(found("x", ""))
	}},
	{name: "a key expires late", want: LateExpiry, build: func(b *builder) {
		b.done(expiring("x", "a", 500))
		b.done(found("x", "a"))
		b.end(found("x", ""))
	}},
	{name: "an expired key returns", options: skewed, want: Revived, build: func(b *builder) {
		b.done(expiring("x", "a", 1500))
		b.done(found("x", ""))
		b.end(found("x", "a"))
	}},
	{name: "half of a group has expired", want: Torn, build: func(b *builder) {
		b.done(expiring("g.0", "a", 1000), expiring("g.1", "a", 1000))
		b.end(found("g.0", "a"), found("g.1", ""))
	}},
	{name: "an expiry disagrees with TIME", want: SeveralTimes, build: func(b *builder) {
		b.end(expiring("x", "a", 5), step{kind: stepDeadline, key: "x", version: 7, observed: true}, clock(1))
	}},
	{name: "TIME lags", want: WrongTime, build: func(b *builder) {
		b.done(expiring("x", "a", 5))
		b.end(clock(990))
	}},
	{name: "TIME precedes a write that it sees", want: TimeRanBackward, build: func(b *builder) {
		write, reader := b.done(app("x", "a"), clock(900)), b.done(clock(800), read("x", "a"))
		write.End, reader.Start = reader.End, write.Start
		b.end(read("x", "a"))
	}},
	{name: "a count misses a shard", want: WrongTotal, build: func(b *builder) {
		b.done(step{kind: stepReplaceKeys, key: "1"})
		b.end(step{kind: stepKeyCount, key: "1", version: generationKeys - 1, observed: true})
	}},
	{name: "unknown writes happen late or never", build: func(b *builder) {
		b.add(Unknown, app("x", "late"), app("y", "late"))
		b.add(Unknown, app("x", "never"))
		b.done(app("x", "a"), read("y", ""))
		b.end(read("x", "a late"), read("y", "late"))
	}},
	{name: "writes happen before UNKNOWN or never", build: func(b *builder) {
		b.toldUnknown(app("x", "a"), incr(0), put("g.0", "a"))
		b.toldUnknown(app("x", "never"), incr(0), put("g.0", "never"))
		b.done(app("x", "b"), count(1), get("g.0", "a"))
		b.end(read("x", "a b"), count(1), get("g.0", "a"))
	}},
	{name: "append after UNKNOWN", want: Cycle, build: func(b *builder) {
		b.toldUnknown(app("x", "late"))
		b.done(read("x", ""), app("y", "a"))
		b.end(read("x", "late"), read("y", "a"))
	}},
	{name: "MSET after UNKNOWN", want: StaleRead, build: func(b *builder) {
		b.toldUnknown(put("g.0", "late"))
		b.done(put("g.0", "a"))
		b.end(get("g.0", "late"))
	}},
	{name: "increment after UNKNOWN", want: LateWrite, build: func(b *builder) {
		b.toldUnknown(incr(0))
		b.done(incr(1))
		b.end(count(2))
	}},
	{name: "move after UNKNOWN", workload: Queues, want: LateWrite, build: func(b *builder) {
		b.toldUnknown(move("u", ""))
		b.done(push("q", "a"), push("q", "b"))
		b.done(move("t", "b"))
		b.end(holds("u", "a"), holds("t", "b"))
	}},
	{name: "delivery after UNKNOWN", workload: ConsumerGroups, want: LateWrite, build: func(b *builder) {
		b.done(deliver("c", "1=a"))
		b.toldUnknown(deliver("d", ""))
		b.done(step{kind: stepAddEntry, key: "s", value: "b"})
		b.end(append(groupState("1=c 2=d"), read("s", "b"))...)
	}},
	{name: "an unknown pop takes an element", workload: Pops, build: func(b *builder) {
		b.done(push("q", "a"), push("q", "b"), push("q", "c"))
		b.toldUnknown(pop(""))
		b.done(pop("b"))
		b.end(holds("q", "c"))
	}},
	{name: "an unknown pop takes two elements", workload: Pops, want: LostWrite, build: func(b *builder) {
		b.done(push("q", "a"), push("q", "b"), push("q", "c"))
		b.add(Unknown, pop(""))
		b.done(pop("c"))
		b.end(holds("q", ""))
	}},
	{name: "pop after UNKNOWN", workload: Pops, want: LostWrite, build: func(b *builder) {
		b.toldUnknown(pop(""))
		b.done(push("q", "a"), push("q", "b"))
		b.done(pop("b"))
		b.end(holds("q", ""))
	}},
	{name: "a popped element remains", workload: Pops, want: Duplicate, build: func(b *builder) {
		b.done(push("q", "a"))
		b.done(pop("a"))
		b.end(holds("q", "a"))
	}},
	{name: "a message of a lost transaction", want: LostWrite, build: func(b *builder) {
		b.done(app("x", "a"))
		b.add(Unknown, app("x", "b"), step{kind: stepPublish, value: "m"})
		b.end(read("x", "a"))
		b.Subscriptions = []*Subscription{{Messages: []string{"m"}}}
	}},
	{name: "only timeouts", want: NoProgress, build: func(b *builder) { b.done(move("t", "")) }},
	{name: "no final read", want: NoFinalState, build: func(b *builder) { b.done(app("x", "a")) }},
	{name: "undocumented error", want: InvalidReply, build: func(b *builder) { b.add(Invalid).Error = "BUSY script" }},
	{name: "expected refusal took effect", options: CheckOptions{Refusals: []string{"OOM"}}, want: AbortedRead,
		build: func(b *builder) {
			b.done(app("x", "a"))
			b.add(Invalid, app("x", "b")).Error = "OOM no memory"
			b.end(read("x", "a b"))
		}},
	{name: "refused append took effect", want: AbortedRead, build: func(b *builder) {
		b.done(app("x", "a"))
		b.add(NotExecuted, app("x", "b"))
		b.end(read("x", "a b"))
	}},
	{name: "append ran twice", want: Duplicate, build: func(b *builder) {
		b.done(app("x", "a"))
		b.end(read("x", "a a"))
	}},
	{name: "element from nowhere", want: Garbage, build: func(b *builder) {
		b.done(app("x", "a"))
		b.end(read("x", "a z"))
	}},
	{name: "acknowledged append is missing", want: LostWrite, build: func(b *builder) {
		b.done(app("x", "a"))
		b.end(read("x", ""))
	}},
	{name: "half of an unknown transaction", want: Torn, build: func(b *builder) {
		b.done(app("x", "a"))
		b.add(Unknown, app("x", "b"), app("y", "b"))
		b.end(read("x", "a b"), read("y", ""))
	}},
	{name: "write after a script's failure", want: SkippedWrite, build: func(b *builder) {
		b.done(app("x", "a"), skip(app("y", "a")))
		b.end(read("x", "a"), read("y", "a"))
	}},
	{name: "increment after a script's failure", want: SkippedWrite, build: func(b *builder) {
		b.done(skip(incr(0)))
		b.end(count(100))
	}},
	{name: "reads disagree", want: IncompatibleOrder, build: func(b *builder) {
		overlap(b.done(app("x", "a")), b.done(app("x", "b")))
		b.done(read("x", "b a"))
		b.end(read("x", "a b"))
	}},
	{name: "stale read", want: Cycle, build: func(b *builder) {
		b.done(app("x", "a"))
		b.done(read("x", ""))
		b.end(read("x", "a"))
	}},
	{name: "concurrent read misses a write", build: func(b *builder) {
		overlap(b.done(app("x", "a")), b.done(read("x", "")))
		b.end(read("x", "a"))
	}},
	{name: "pipelined read misses a write", want: Cycle, build: func(b *builder) {
		overlap(b.done(app("x", "a")), b.done(read("x", "")))
		b.Ops[1].follows = b.Ops[0]
		b.end(read("x", "a"))
	}},
	{name: "push overtakes a write", want: Cycle, build: func(b *builder) { b.overtake(true) }},
	{name: "write overtakes a write", build: func(b *builder) { b.overtake(false) }},
	{name: "write overtakes a write in strict order", want: Cycle, options: CheckOptions{StrictPipelines: true},
		build: func(b *builder) { b.overtake(false) }},
	{name: "write cycle", want: Cycle, build: func(b *builder) {
		overlap(b.done(app("x", "a"), app("y", "a")), b.done(app("x", "b"), app("y", "b")))
		b.end(read("x", "a b"), read("y", "b a"))
	}},
	{name: "fractured read", want: Cycle, build: func(b *builder) {
		overlap(b.done(app("x", "a"), app("y", "a")), b.done(read("x", "a"), read("y", "")))
		b.end(read("x", "a"), read("y", "a"))
	}},
	{name: "write skew", want: Cycle, build: func(b *builder) {
		overlap(b.done(last("x", ""), app("y", "a")), b.done(last("y", ""), app("x", "b")))
		b.end(read("x", "b"), read("y", "a"))
	}},
	{name: "lost update", want: NotIsolated, build: func(b *builder) {
		overlap(b.done(last("x", ""), app("x", "a")), b.done(last("x", ""), app("x", "b")))
		b.end(read("x", "a b"))
	}},
	{name: "money disappears", workload: Transfers, want: WrongTotal, build: func(b *builder) {
		b.done(app("0", "a=99"))
		b.end(read("0", "a=99"), last("0", "a=99"), last("1", ""), last("2", ""), last("3", ""), last("4", ""),
			last("5", ""))
	}},

	{name: "overwritten value is read", want: StaleRead, build: func(b *builder) {
		b.done(put("g.0", "a"))
		b.done(put("g.0", "b"))
		b.end(get("g.0", "a"))
	}},
	{name: "unknown MSET happens late", build: func(b *builder) {
		b.add(Unknown, put("g.0", "a"))
		b.done(put("g.0", "b"))
		b.done(get("g.0", "b"))
		b.end(get("g.0", "a"))
	}},
	{name: "MGET sees half of an MSET", want: Torn, build: func(b *builder) {
		overlap(b.done(put("g.0", "a"), put("g.1", "a")), b.done(get("g.0", "a"), get("g.1", "")))
		b.end(get("g.0", "a"), get("g.1", "a"))
	}},

	{name: "unknown increment fills a gap", build: func(b *builder) {
		b.add(Unknown, incr(0))
		b.done(incr(2))
		b.end(count(2))
	}},
	{name: "increment ran twice", want: Duplicate, build: func(b *builder) {
		b.done(incr(2))
		b.add(Unknown, incr(0))
		b.end(count(2))
	}},
	{name: "increments return the same value", want: LostWrite, build: func(b *builder) {
		b.done(incr(1))
		b.done(incr(1))
		b.end(count(1))
	}},
	{name: "counter goes back", want: Cycle, build: func(b *builder) {
		b.done(incr(1))
		b.done(count(0))
		b.end(count(1))
	}},

	{name: "element is doubled", workload: Queues, want: Duplicate, build: func(b *builder) {
		b.done(push("q", "a"))
		b.done(move("t", "a"))
		b.end(holds("q", "a"), holds("t", "a"))
	}},
	{name: "unknown move drops an element", workload: Queues, want: LostWrite, build: func(b *builder) {
		b.done(push("q", "a"), push("q", "b"))
		b.done(move("t", "a"))
		b.add(Unknown, move("u", ""))
		b.end(holds("q", ""), holds("t", "a"), holds("u", ""))
	}},
	{name: "move happens after its timeout", workload: Queues, want: AbortedRead, build: func(b *builder) {
		b.done(push("q", "a"), push("q", "b"))
		b.done(move("t", "a"))
		b.done(move("u", ""))
		b.end(holds("q", ""), holds("t", "a"), holds("u", "b"))
	}},
	{name: "token is lost", workload: Ring, want: LostWrite, build: func(b *builder) {
		b.done(move("b", "token1"))
		b.end(ring("token0", "token1")...)
	}},
	{name: "token is doubled", workload: Ring, want: Duplicate, build: func(b *builder) {
		b.done(move("b", "token1"))
		b.end(ring("token0 token1", "token1 token2")...)
	}},

	{name: "entry is delivered twice", workload: ConsumerGroups, want: Duplicate, build: func(b *builder) {
		b.done(deliver("c", "1=a"))
		b.done(deliver("d", "1=a"))
		b.end(groupState("1=d")...)
	}},
	{name: "entry is skipped", workload: ConsumerGroups, want: LostWrite, build: func(b *builder) {
		b.done(deliver("c", "2=b"))
		b.end(groupState("2=c")...)
	}},
	{name: "refused read takes an entry", workload: ConsumerGroups, want: AbortedRead, build: func(b *builder) {
		b.add(NotExecuted, deliver("c", ""))
		b.done(deliver("d", "2=b"))
		b.end(groupState("1=c 2=d")...)
	}},
	{name: "acknowledged entry stays pending", workload: ConsumerGroups, want: LostWrite, build: func(b *builder) {
		b.add(Unknown, deliver("c", ""))
		b.done(deliver("d", "2=b"))
		b.done(ack("2"))
		b.end(groupState("1=c 2=d")...)
	}},

	{name: "rollback drops a suffix", options: rollback, build: func(b *builder) {
		b.done(app("x", "a"))
		b.done(app("x", "b"), incr(1))
		b.done(read("x", "a b"))
		b.done(app("x", "c"), incr(1))
		b.end(read("x", "a c"), count(1))
	}},
	{name: "rollback goes too far", options: rollback, want: LostWrite, build: func(b *builder) {
		b.done(app("x", "a"))
		b.end(read("x", ""))
	}},
	{name: "rollback leaves a hole", options: rollback, want: NotAPrefix, build: func(b *builder) {
		b.done(app("x", "a"))
		b.done(app("x", "b"))
		b.done(app("y", "c"))
		b.end(read("x", "a"), read("y", "c"))
	}},
	{name: "rollback tears a transaction", options: rollback, want: Torn, build: func(b *builder) {
		b.done(app("x", "a"))
		b.done(app("x", "b"), app("y", "b"))
		b.end(read("x", "a b"), read("y", ""))
	}},
	{name: "declared loss of a durable shard", options: durableYIsLost, build: commitsAfterRefusal},
	{name: "declared loss of another shard", options: yIsLost, want: AbortedRead, build: commitsAfterRefusal},
	{name: "survivors of a loss disagree", options: yIsLost, want: Torn, build: func(b *builder) {
		b.add(Unknown, app("x", "a"), app("y", "a"), app("z", "a"))
		b.end(read("x", "a"), read("y", ""), read("z", ""))
	}},
}

// commitsAfterRefusal builds a history in which y is lost, and x shows an operation that was reported as not executed.
func commitsAfterRefusal(b *builder) {
	b.done(app("x", "a"), app("y", "a"))
	b.add(NotExecuted, app("x", "b"), app("y", "b"))
	b.end(read("x", "a b"), read("y", ""))
}

func TestCheck(t *testing.T) {
	for _, c := range checkCases {
		t.Run(c.name, func(t *testing.T) {
			b := &builder{History{Workloads: []Workload{c.workload}}}
			c.build(b)
			anomalies := b.Check(c.options)
			var got Kind
			if len(anomalies) > 0 {
				got = anomalies[0].Kind
			}
			if got != c.want {
				t.Errorf("got %v, want %q first", anomalies, c.want)
			}
		})
	}
}

func TestCycleNamesOnlyItsOperations(t *testing.T) {
	b := &builder{History{Workloads: []Workload{ListAppend}}}
	b.done(app("x", "a"))
	for range 10 {
		b.done(read("x", "a"))
	}
	b.done(read("x", ""))
	b.end(read("x", "a"))
	const want = "each operation must precede the next: #0 returned before #11 was called; " +
		"#11 read x and missed the write of #0"
	if got := b.Check(CheckOptions{}); len(got) != 1 || got[0].Message != want || len(got[0].Ops) != 2 {
		t.Errorf("got %v, want %s", got, want)
	}
}

func TestClassify(t *testing.T) {
	text := func(kind byte, s string) client.Value { return client.Value{Kind: kind, Text: []byte(s)} }
	queued := []client.Value{text(client.Simple, "OK"), text(client.Simple, "QUEUED")}
	array := func(v client.Value) client.Value { return client.Value{Kind: client.Array, Elems: []client.Value{v}} }
	for i, c := range []struct {
		queued []client.Value
		exec   client.Value
		want   Outcome
	}{
		{queued, array(text(client.Int, "1")), Done},
		{queued, client.Value{Kind: client.Array, Nil: true}, NotExecuted},
		{queued, text(client.Error, "CLUSTERDOWN no quorum"), NotExecuted},
		{queued, text(client.Error, "UNKNOWN lost the connection"), Unknown},
		{queued, text(client.Error, "ERR internal error"), Invalid},
		{queued, array(text(client.Error, "CLUSTERDOWN no quorum")), Invalid},
		{[]client.Value{queued[0], text(client.Error, "LOADING data")}, text(client.Error, "EXECABORT"), NotExecuted},
		{[]client.Value{queued[0], text(client.Error, "ERR other")}, text(client.Error, "EXECABORT"), Invalid},
		{[]client.Value{text(client.Error, "LOADING data"), text(client.Int, "1")}, text(client.Error, "EXECABORT"),
			Invalid},
	} {
		t.Run(strconv.Itoa(i), func(t *testing.T) {
			r := multi(appendTo("x", "a"))
			op := &Op{Commands: r.commands, steps: r.steps, Replies: append(slices.Clone(c.queued), c.exec)}
			classify(op, r.decode)
			if op.Outcome != c.want {
				t.Errorf("got %v, want %s", op, c.want)
			}
		})
	}
}

// overtake records a pipeline of two appends, and a concurrent read that sees only the second one.
func (b *builder) overtake(push bool) {
	queued := app("queue", "a")
	queued.push = push
	write, later, reader := b.done(app("job", "a")), b.done(queued), b.done(read("queue", "a"), read("job", ""))
	overlap(write, reader)
	overlap(later, reader)
	later.follows = write
	b.end(read("job", "a"), read("queue", "a"))
}
