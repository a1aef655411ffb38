package server_test

import (
	"testing"
)

// TestNoTouch verifies that with CLIENT NO-TOUCH, no command except TOUCH counts as a key access, on any node.
func TestNoTouch(t *testing.T) {
	t.Parallel()
	_, clients := startStaticCluster(t, 3, 6, false)
	ctx := t.Context()
	expect(t, clients[0], "OK", "CONFIG", "SET", "maxmemory-policy", "allkeys-lfu")
	keys := []any{"a", "b", "c", "d", "e", "f"}
	for _, k := range keys {
		if err := clients[0].Set(ctx, k.(string), "1", 0).Err(); err != nil {
			t.Fatal(err)
		}
	}
	if err := clients[0].RPush(ctx, "list", keys...).Err(); err != nil {
		t.Fatal(err)
	}
	accessesAfter := func(line ...any) (total int64) {
		t.Helper()
		const initial = 5 // the initial LFU counter; the first access always increments it
		if err := clients[1].Do(ctx, "CONFIG", "SET", "lfu-decay-time", 0).Err(); err != nil {
			t.Fatal(err)
		}
		noTouch := clients[0].Conn()
		defer noTouch.Close()
		if err := noTouch.Do(ctx, "CLIENT", "NO-TOUCH", "ON").Err(); err != nil {
			t.Fatal(err)
		}
		if err := noTouch.Do(ctx, line...).Err(); err != nil {
			t.Fatal(err)
		}
		for _, k := range keys {
			n, err := clients[2].Do(ctx, "OBJECT", "FREQ", k).Int64()
			if err != nil {
				t.Fatal(err)
			}
			total += n - initial
		}
		return total
	}
	const script = "for _, k in ipairs(KEYS) do redis.call('GET', k) end return redis.call('GET', 'a')"
	for _, line := range [][]any{
		{"GET", "a"}, {"GET", "b"}, {"GET", "c"}, append([]any{"MGET"}, keys...),
		append([]any{"EVAL", script, len(keys)}, keys...),
		{"SORT", "list", "BY", "nosort", "GET", "*"}, {"STRLEN", "f"},
	} {
		if n := accessesAfter(line...); n != 0 {
			t.Errorf("%v counted as %d accesses, want 0", line, n)
		}
	}
	if n := accessesAfter(append([]any{"TOUCH"}, keys...)...); n != int64(len(keys)) {
		t.Errorf("TOUCH counted as %d accesses, want %d", n, len(keys))
	}
}
