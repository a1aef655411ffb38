package sequences

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/gateway/resp/client"
)

// A checker runs a command with a nondeterministic reply on both servers and validates the result. It returns a
// description of the problem, or "" if there is none.
type checker func(redis, troupe requester, args []string) string

// A requester sends a command and returns its reply.
type requester func(args ...string) client.Value

// checkerFor returns the checker for a command, or nil if its replies can be compared directly. A command with a
// checker is not pipelined, because the checker sends further commands that depend on the reply.
func checkerFor(args []string) checker {
	switch commandName(args) {
	case "spop":
		return checkPop
	case "srandmember", "hrandfield", "zrandmember":
		return checkRandomMembers
	case "randomkey":
		return checkRandomKey
	case "scan", "sscan", "hscan", "zscan":
		return checkScan
	case "dump":
		return checkDump
	}
	return nil
}

func isNondeterministic(args []string) bool { return checkerFor(args) != nil }

// formatDiff describes two replies that differ.
func formatDiff(want, got client.Value) string {
	return "redis-server:\n" + want.Format() + "\ntroupe:\n" + got.Format()
}

// sameShape reports whether two replies are equal apart from their scalar values. Errors must match exactly.
func sameShape(a, b client.Value) bool {
	if a.Kind == client.Error || b.Kind == client.Error {
		return equal(a, b)
	}
	return a.Kind == b.Kind && a.Nil == b.Nil && slices.EqualFunc(a.Elems, b.Elems, sameShape)
}

// contents returns the elements of the collection at key, each mapped to its value or score.
func contents(request requester, key string) map[string]string {
	var all client.Value
	width := 2
	switch string(request("TYPE", key).Text) {
	case "set":
		all, width = request("SMEMBERS", key), 1
	case "hash":
		all = request("HGETALL", key)
	case "zset":
		all = request("ZRANGE", key, "0", "-1", "WITHSCORES")
	}
	return parsePairs(all, width)
}

// parsePairs converts a flat array, or a RESP3 array of pairs, to a map.
func parsePairs(v client.Value, width int) map[string]string {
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

// checkRandomMembers checks that Troupe returns as many elements as Redis, that all of them are in the collection, and
// that there are no duplicates unless the count is negative.
func checkRandomMembers(redis, troupe requester, args []string) string {
	want, got := redis(args...), troupe(args...)
	if !sameShape(want, got) {
		return formatDiff(want, got)
	}
	if got.Kind == client.Error || got.Nil || got.Kind == client.Null {
		return ""
	}
	if !got.IsAggregate() {
		got = client.Value{Kind: client.Array, Elems: []client.Value{got}}
	}
	width := 1
	if len(args) > 3 && len(got.Elems) > 0 && !got.Elems[0].IsAggregate() {
		width = 2
	}
	members, returned := contents(troupe, args[1]), parsePairs(got, width)
	for e, value := range returned {
		if known, ok := members[e]; !ok || value != "" && value != known {
			return fmt.Sprintf("troupe: %q is not an element of %s: %q", e, args[1], members)
		}
	}
	if len(args) > 2 && args[2][0] != '-' && len(returned) != len(got.Elems)/width {
		return "troupe: duplicate element: " + got.Format()
	}
	return ""
}

// checkPop checks that the popped members were in the set and have been removed. The two servers may have popped
// different members, so it then rewrites the set on both with the members that remain in Redis.
func checkPop(redis, troupe requester, args []string) string {
	if len(args) < 2 {
		return checkRandomMembers(redis, troupe, args)
	}
	key := args[1]
	before := contents(troupe, key)
	want, got := redis(args...), troupe(args...)
	if !sameShape(want, got) {
		return formatDiff(want, got)
	}
	if got.Kind == client.Error {
		return ""
	}
	popped := parsePairs(got, 1)
	if !got.IsAggregate() && !got.Nil && got.Kind != client.Null {
		popped = map[string]string{string(got.Text): ""}
	}
	after := contents(troupe, key)
	for e := range popped {
		if _, existed := before[e]; !existed {
			return fmt.Sprintf("troupe: popped %q, which was not in the set", e)
		}
		if _, exists := after[e]; exists {
			return fmt.Sprintf("troupe: popped %q, which is still in the set", e)
		}
	}
	if len(after)+len(popped) != len(before) {
		return fmt.Sprintf("troupe: set had %d members, %d were popped, but %d remain",
			len(before), len(popped), len(after))
	}
	if len(after) == 0 || len(popped) == 0 {
		return ""
	}
	members := []string{"SADD", key}
	for e := range contents(redis, key) {
		members = append(members, e)
	}
	slices.Sort(members[2:])
	for _, request := range []requester{redis, troupe} {
		request("DEL", key)
		request(members...)
	}
	return ""
}

func checkRandomKey(redis, troupe requester, args []string) string {
	want, got := redis(args...), troupe(args...)
	if !sameShape(want, got) {
		return formatDiff(want, got)
	}
	if got.Kind == client.Bulk && !got.Nil && string(troupe("EXISTS", string(got.Text)).Text) != "1" {
		return "troupe: no such key: " + got.Format()
	}
	return ""
}

// maxScans limits the calls in one full scan. A correct scan needs far fewer.
const maxScans = 10_000

// checkScan checks that a full scan returns the same elements on both servers.
func checkScan(redis, troupe requester, args []string) string {
	want, err1 := scanAll(redis, args)
	got, err2 := scanAll(troupe, args)
	if !equal(err1, err2) {
		return formatDiff(err1, err2)
	}
	if !slices.Equal(want, got) {
		return fmt.Sprintf("redis-server returned %q\ntroupe returned %q", want, got)
	}
	return ""
}

// scanAll iterates until the cursor returns to 0 or the server replies with an error.
func scanAll(request requester, args []string) (found []string, err client.Value) {
	cursorIndex, width := 2, 1
	switch commandName(args) {
	case "scan":
		cursorIndex = 1
	case "hscan", "zscan":
		if !slices.Contains(args[2:], "NOVALUES") {
			width = 2
		}
	}
	args = slices.Clone(args)
	for range maxScans {
		v := request(args...)
		if len(v.Elems) != 2 {
			return nil, v
		}
		for group := range slices.Chunk(v.Elems[1].Elems, width) {
			found = append(found, client.Value{Kind: client.Array, Elems: group}.Format())
		}
		if args[cursorIndex] = string(v.Elems[0].Text); args[cursorIndex] == "0" {
			break
		}
	}
	slices.Sort(found)
	return slices.Compact(found), client.Value{}
}

// checkDump checks that each server can restore the other's DUMP payload and that the restored values are equal.
func checkDump(redis, troupe requester, args []string) string {
	want, got := redis(args...), troupe(args...)
	if !sameShape(want, got) {
		return formatDiff(want, got)
	}
	if want.Kind != client.Bulk || want.Nil {
		return ""
	}
	const copyKey = "copied"
	digest := ""
	for _, attempt := range []struct {
		name    string
		ask     requester
		payload client.Value
	}{{"redis-server", redis, want}, {"redis-server", redis, got}, {"troupe", troupe, want}} {
		payload := strconv.Quote(string(attempt.payload.Text))
		if v := attempt.ask("RESTORE", copyKey, "0", string(attempt.payload.Text), "REPLACE"); v.Kind != client.Simple {
			return attempt.name + " failed to restore the payload " + payload + ": " + v.Format()
		}
		restored := string(attempt.ask("DEBUG", "DIGEST-VALUE", copyKey).Elems[0].Text)
		if digest == "" {
			digest = restored
		}
		if restored != digest {
			return attempt.name + " restored a different value from the payload " + payload
		}
		attempt.ask("DEL", copyKey)
	}
	return ""
}
