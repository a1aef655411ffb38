package workload

import (
	"crypto/sha1"
	"embed"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

//go:embed scripts/*.lua
var scriptFiles embed.FS

// readScript concatenates embedded files. It panics if one is missing.
func readScript(names ...string) (source string) {
	for _, name := range names {
		text, err := scriptFiles.ReadFile("scripts/" + name + ".lua")
		if err != nil {
			panic(err)
		}
		source += string(text)
	}
	return source
}

// scriptCall is a call of a script with its keys and arguments.
type scriptCall struct {
	source     string
	keys, args []string
}

// withCalls returns a copy of w whose request runs the given scripts. It uses EVALSHA, as client libraries do, because
// EVAL would mostly measure how fast a server hashes the source.
func (w Workload) withCalls(calls ...scriptCall) Workload {
	for _, c := range calls {
		digest := fmt.Sprintf("%x", sha1.Sum([]byte(c.source)))
		w.Scripts = append(w.Scripts, c.source)
		w.Request = append(w.Request,
			slices.Concat([]string{"EVALSHA", digest, strconv.Itoa(len(c.keys))}, c.keys, c.args))
	}
	if keys := calls[0].keys; len(keys) == 1 {
		w.Key = keys[0]
	}
	w.Draws = SameSpace // All keys of a request use the same random number.
	return w
}

// scriptWorkloads returns the workloads that run Lua scripts. Those with keys are modeled on applications, and each of
// the others measures one part of the interpreter.
func scriptWorkloads(shape Shape) []Workload {
	key := func(name string) string { return name + ":" + SamePlaceholder }
	onKey := func(file, name string, args ...string) scriptCall {
		return scriptCall{readScript(file), []string{key(name)}, args}
	}
	keyless := func(file string, args ...string) scriptCall { return scriptCall{readScript(file), nil, args} }
	owner := "client:" + TagPlaceholder // The placeholder has the same value in both calls of a request.
	return []Workload{
		// The window is short, so that it is full for most of a round. With the default number of collections, no
		// server reaches the limit, so all servers do the same work.
		Workload{Name: "LIMITER", Description: "admit a request to a sliding window"}.
			withCalls(onKey("limiter", "window", "100", "100", KeyPlaceholder)),
		Workload{Name: "LOCK", Description: "acquire and release a lock"}.
			withCalls(onKey("lock_acquire", "lock", owner, "30000"), onKey("lock_release", "lock", owner)),
		queueWorkload(key("tasks")+":", shape.Value()),
		Workload{Name: "JSON-EDIT", Description: "decode, change and encode a JSON document",
			Prefill: prefillCollections([]string{"SET", key("order"), orderJSON()})}.
			withCalls(onKey("json_edit", "order", "SKU-1003", "5")),
		Workload{Name: "JSON-FILTER", Description: "decode and filter 50 JSON jobs",
			Prefill: prefillCollections([]string{"DEL", key("backlog")},
				buildCommand("RPUSH", key("backlog"), 50, jobJSON))}.
			withCalls(onKey("json_filter", "backlog", "failed")),
		Workload{Name: "HASH-TO-TABLE", Description: "read a hash of 100 fields into a table",
			Prefill: prefillCollections(buildCommand("HSET", key("totals"), 100, func(i int) []string {
				return []string{memberName(i), strconv.Itoa(i)}
			}))}.
			withCalls(onKey("hash_to_table", "totals")),
		Workload{Name: "MSGPACK", Description: "pack and unpack a nested table 20 times"}.
			withCalls(keyless("msgpack", "20")),
		Workload{Name: "USER-IDS", Description: "use 20 user IDs below 3,000,000 as table keys"}.
			withCalls(keyless("user_ids", userIDs()...)),
		Workload{Name: "ARITHMETIC", Description: "compute a checksum of 5,000 numbers with %"}.
			withCalls(keyless("arithmetic", "5000")),
		Workload{Name: "CALLS", Description: "call a Lua function 2,000 times"}.
			withCalls(keyless("calls", "2000")),
		Workload{Name: "ARRAYS", Description: "fill, update and sum an array of 1,000 numbers"}.
			withCalls(keyless("arrays", "1000")),
		Workload{Name: "RECORDS", Description: "build and update 500 records"}.
			withCalls(keyless("records", "500")),
		Workload{Name: "SMALL-TABLES", Slow: true, Description: "build 300,000 tables of two fields"}.
			withCalls(keyless("small_tables", "300000")),
	}
}

// queueWorkload returns a workload whose request takes one job through a queue in the manner of BullMQ. The names of
// all keys begin with prefix, and value is the job's payload.
func queueWorkload(prefix, value string) Workload {
	// As in BullMQ, the time comes from the client. The options are MessagePack maps, in which 0x80+n starts a map of
	// n entries, 0xa0+n a string of n bytes and 0xcd a 16-bit integer. A byte below 0x80 is an integer.
	const (
		now        = "1767225600000"
		jobOptions = "\x84" + "\xa4name\xaasend-email" + "\xa8attempts\x03" + "\xa5delay\x00" +
			"\xa7backoff\x82" + "\xa4kind\xabexponential" + "\xa5delay\xcd\x03\xe8"
		workerOptions = "\x83" + "\xa6worker\xa8worker-1" + "\xa5lease\xcd\x75\x30" + "\xa4keep\x14"
	)
	var keys []string
	for name := range strings.FieldsSeq("settings counter waiting ranked delayed active finished wakeup events") {
		keys = append(keys, prefix+name)
	}
	step := func(file string, args ...string) scriptCall {
		return scriptCall{readScript("queue", file), keys, append([]string{prefix, now}, args...)}
	}
	return Workload{Name: "QUEUE", Description: "add, start and finish one job", MustHit: true,
		Prefill: prefillCollections([]string{"HSET", keys[0], "concurrency", "1000000", "maxEvents", "100"}),
	}.withCalls(
		step("queue_add", jobOptions, `{"to":"ada@example.com","body":"`+value+`"}`),
		step("queue_start", workerOptions),
		step("queue_finish", workerOptions, `{"sent":true}`),
	)
}

// taggedQueueWorkload returns the queue workload with one hash tag for each queue.
func taggedQueueWorkload(value string) Workload {
	w := queueWorkload("tasks:{"+SamePlaceholder+"}:", value)
	w.Tagged, w.Key = true, w.Prefill.Key
	return w
}

// orderJSON returns a document of about 1 kB with 16 objects and arrays.
func orderJSON() string {
	items := make([]string, 10)
	for i := range items {
		items[i] = fmt.Sprintf(`{"sku":"SKU-%d","title":"Notebook, size %d","quantity":1,"cents":%d,"gift":false}`,
			1000+i, i, 499+100*i)
	}
	return `{"id":"order-4711","version":1,"total":0,"taxRate":0.19,"tags":["express","new customer"],` +
		`"customer":{"name":"Ada Lovelace","address":{"street":"12 Main Street","city":"London"}},` +
		`"payment":{"method":"card","captured":true,"coupon":null},"items":[` + strings.Join(items, ",") + `]}`
}

// jobJSON returns the i-th job of a list in which every fifth job has failed.
func jobJSON(i int) []string {
	state := "waiting"
	if i%5 == 0 {
		state = "failed"
	}
	return []string{fmt.Sprintf(`{"id":%d,"name":"send-email","state":%q,"attempts":%d,`+
		`"options":{"maxAttempts":3,"delay":1000},"data":{"to":"user%[1]d@example.com"}}`, i, state, i%4)}
}

// userIDs returns 20 distinct numbers that are scattered below 3,000,000.
func userIDs() []string {
	ids := make([]string, 20)
	for i := range ids {
		ids[i] = strconv.Itoa((i + 1) * 1_854_103 % 3_000_000)
	}
	return ids
}
