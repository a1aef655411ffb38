package console

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/troupedb/troupe/gateway/resp/client"
)

func TestReplyTextIsLimited(t *testing.T) {
	one := client.Value{Kind: client.Int, Text: []byte("1")}
	array := func(elems ...client.Value) client.Value { return client.Value{Kind: client.Array, Elems: elems} }
	want := "1) 1) (integer) 1\n   2) (empty array)\n2) (integer) 1"
	if got := formatCLI(array(array(one, array()), one)); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	v := array(slices.Repeat([]client.Value{one}, 100000)...)
	for range 62 {
		v = array(v)
	}
	if got := formatCLI(v); len(got) != maxReplyText+len(truncatedNote) || !strings.HasSuffix(got, truncatedNote) {
		t.Errorf("got %d bytes, want text truncated at %d", len(got), maxReplyText)
	}
}

func TestOneUserCannotOccupyAllSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slots := newRunSlots()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		for range maxUserRequests {
			go func() {
				if release, err := slots.acquire(ctx, "greedy"); err == nil {
					<-ctx.Done()
					release()
				}
			}()
		}
		synctest.Wait()
		if _, err := slots.acquire(ctx, "greedy"); !errors.Is(err, errUserBusy) {
			t.Errorf("got %v, want %v", err, errUserBusy)
		}
		release, err := slots.acquire(ctx, "other")
		if err != nil {
			t.Fatal(err)
		}
		release()
		cancel()
		synctest.Wait()
		if len(slots.users) != 0 || len(slots.running) != 0 {
			t.Errorf("%d users and %d slots were not released", len(slots.users), len(slots.running))
		}
	})
}
