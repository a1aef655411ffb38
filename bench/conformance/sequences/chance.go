package sequences

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/gateway/client"
)

// An audit compares what two servers make of a command whose reply is each one's own. It answers what is wrong, or "".
type audit func(redis, troupe asker, words []string) string

// asker sends a command and reads its reply.
type asker func(words ...string) client.Value

// auditOf finds the audit of a command, nil if its replies can be compared. Such a command is sent alone, as others follow
// from its reply.
func auditOf(words []string) audit {
	switch nameOf(words) {
	case "spop":
		return auditPop
	case "srandmember", "hrandfield", "zrandmember":
		return auditRandom
	case "randomkey":
		return auditRandomKey
	case "scan", "sscan", "hscan", "zscan":
		return auditScan
	case "dump":
		return auditDump
	}
	return nil
}

func alone(words []string) bool { return auditOf(words) != nil }

// both is what a difference between two replies is called.
func both(want, got client.Value) string {
	return "redis-server:\n" + want.Format() + "\ntroupe:\n" + got.Format()
}

// alike tells whether two replies are equal but for what their scalars say. An error is its text.
func alike(a, b client.Value) bool {
	if a.Kind == client.Error || b.Kind == client.Error {
		return equal(a, b)
	}
	return a.Kind == b.Kind && a.Nil == b.Nil && slices.EqualFunc(a.Elems, b.Elems, alike)
}

// contents are the elements of a collection, with what belongs to each.
func contents(ask asker, key string) map[string]string {
	var all client.Value
	width := 2
	switch string(ask("TYPE", key).Text) {
	case "set":
		all, width = ask("SMEMBERS", key), 1
	case "hash":
		all = ask("HGETALL", key)
	case "zset":
		all = ask("ZRANGE", key, "0", "-1", "WITHSCORES")
	}
	return pairs(all, width)
}

// pairs reads elements that come flat or, as RESP3 has them, in pairs.
func pairs(v client.Value, width int) map[string]string {
	out := map[string]string{}
	for i := 0; i < len(v.Elems); i += width {
		switch e := v.Elems[i]; {
		case len(e.Elems) == 2:
			out[string(e.Elems[0].Text)] = string(e.Elems[1].Text)
			width = 1
		case width == 2 && i+1 < len(v.Elems):
			out[string(e.Text)] = string(v.Elems[i+1].Text)
		default:
			out[string(e.Text)] = ""
		}
	}
	return out
}

// auditRandom: as many as Redis would answer, all of them of the collection, and none twice unless that was asked for.
func auditRandom(redis, troupe asker, words []string) string {
	want, got := redis(words...), troupe(words...)
	if !alike(want, got) {
		return both(want, got)
	}
	if got.Kind == client.Error || got.Nil || got.Kind == client.Null {
		return ""
	}
	if !got.IsAggregate() {
		got = client.Value{Kind: client.Array, Elems: []client.Value{got}}
	}
	width := 1
	if len(words) > 3 && len(got.Elems) > 0 && !got.Elems[0].IsAggregate() {
		width = 2
	}
	has, said := contents(troupe, words[1]), pairs(got, width)
	for e, value := range said {
		if known, ok := has[e]; !ok || value != "" && value != known {
			return fmt.Sprintf("troupe: %q is none of %s's: %q", e, words[1], has)
		}
	}
	if len(words) > 2 && words[2][0] != '-' && len(said) != len(got.Elems)/width {
		return "troupe: an element twice: " + got.Format()
	}
	return ""
}

// auditPop: what was popped was there, and is gone. Then Troupe's set is made what Redis's is.
func auditPop(redis, troupe asker, words []string) string {
	if len(words) < 2 {
		return auditRandom(redis, troupe, words)
	}
	key := words[1]
	before := contents(troupe, key)
	want, got := redis(words...), troupe(words...)
	if !alike(want, got) {
		return both(want, got)
	}
	if got.Kind == client.Error {
		return ""
	}
	popped := pairs(got, 1)
	if !got.IsAggregate() && !got.Nil && got.Kind != client.Null {
		popped = map[string]string{string(got.Text): ""}
	}
	after := contents(troupe, key)
	for e := range popped {
		if _, was := before[e]; !was {
			return fmt.Sprintf("troupe: popped %q, which was not in the set", e)
		}
		if _, is := after[e]; is {
			return fmt.Sprintf("troupe: popped %q, which is still in the set", e)
		}
	}
	if len(after)+len(popped) != len(before) {
		return fmt.Sprintf("troupe: %d members less %d are %d", len(before), len(popped), len(after))
	}
	if len(after) == 0 || len(popped) == 0 {
		return ""
	}
	members := []string{"SADD", key}
	for e := range contents(redis, key) {
		members = append(members, e)
	}
	slices.Sort(members[2:])
	for _, ask := range []asker{redis, troupe} {
		ask("DEL", key)
		ask(members...)
	}
	return ""
}

func auditRandomKey(redis, troupe asker, words []string) string {
	want, got := redis(words...), troupe(words...)
	if !alike(want, got) {
		return both(want, got)
	}
	if got.Kind == client.Bulk && !got.Nil && string(troupe("EXISTS", string(got.Text)).Text) != "1" {
		return "troupe: no such key: " + got.Format()
	}
	return ""
}

// maxScans is far above what a cursor takes to come back to 0.
const maxScans = 10_000

// auditScan: all that Redis's whole walk finds is found, and nothing else.
func auditScan(redis, troupe asker, words []string) string {
	want, err1 := scanAll(redis, words)
	got, err2 := scanAll(troupe, words)
	if !equal(err1, err2) {
		return both(err1, err2)
	}
	if !slices.Equal(want, got) {
		return fmt.Sprintf("redis-server finds %q\ntroupe finds %q", want, got)
	}
	return ""
}

// scanAll walks until the cursor is 0 again, or there is an error.
func scanAll(ask asker, words []string) (found []string, err client.Value) {
	at, width := 2, 1
	switch nameOf(words) {
	case "scan":
		at = 1
	case "hscan", "zscan":
		width = 2
	}
	words = slices.Clone(words)
	for range maxScans {
		v := ask(words...)
		if len(v.Elems) != 2 {
			return nil, v
		}
		for group := range slices.Chunk(v.Elems[1].Elems, width) {
			found = append(found, client.Value{Kind: client.Array, Elems: group}.Format())
		}
		if words[at] = string(v.Elems[0].Text); words[at] == "0" {
			break
		}
	}
	slices.Sort(found)
	return slices.Compact(found), client.Value{}
}

// auditDump: each server makes the same value of the other's payload.
func auditDump(redis, troupe asker, words []string) string {
	want, got := redis(words...), troupe(words...)
	if !alike(want, got) {
		return both(want, got)
	}
	if want.Kind != client.Bulk || want.Nil {
		return ""
	}
	const copied = "copied"
	digest := ""
	for _, try := range []struct {
		name    string
		ask     asker
		payload client.Value
	}{{"redis-server", redis, want}, {"redis-server", redis, got}, {"troupe", troupe, want}} {
		payload := strconv.Quote(string(try.payload.Text))
		if v := try.ask("RESTORE", copied, "0", string(try.payload.Text), "REPLACE"); v.Kind != client.Simple {
			return try.name + " does not restore the payload " + payload + ": " + v.Format()
		}
		made := string(try.ask("DEBUG", "DIGEST-VALUE", copied).Elems[0].Text)
		if digest == "" {
			digest = made
		}
		if made != digest {
			return try.name + " restores another value from the payload " + payload
		}
		try.ask("DEL", copied)
	}
	return ""
}
