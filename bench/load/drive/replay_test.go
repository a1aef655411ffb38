package drive

import (
	"fmt"
	"testing"

	"github.com/troupedb/troupe/bench/load/resptest"
)

func TestReplayCountsMatchServer(t *testing.T) {
	for _, chunk := range []int{0, 1} {
		server := resptest.Start(t, chunk, func(args []string) string {
			if args[0] == "ECHO" {
				return fmt.Sprintf("$%d\r\n%s\r\n", len(args[1]), args[1])
			}
			return "+OK\r\n"
		})
		out, err := openSession(t, Replay{}, jobFor(t, server.Addr, "SET", 50, 2, 1)).
			Round(t.Context(), Limit{Requests: 400})
		if err != nil {
			t.Fatal(err)
		}
		keys := map[string]bool{}
		for _, args := range server.Commands("SET") {
			keys[args[1]] = true
		}
		if got := len(server.Commands("SET")); out.Requests != 400 || got != 400 || len(keys) < 200 {
			t.Errorf("counted %d requests, and the server received %d on %d keys", out.Requests, got, len(keys))
		}
	}
}

func TestReplayFailsIfServerHangsUp(t *testing.T) {
	server := resptest.Start(t, 0, func([]string) string { return resptest.HangUp })
	s := openSession(t, Replay{}, jobFor(t, server.Addr, "SET", 50, 1, 1))
	if _, err := s.Round(t.Context(), Limit{Requests: 400}); err == nil {
		t.Error("the round succeeded")
	}
}
