package commit

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// TestRandomEvents feeds attempts with events in any order, including responses that no correct node would send. No
// order may break an invariant or cause an illegal transition. Once all nodes are down, every attempt must end.
func TestRandomEvents(t *testing.T) {
	for seed := range uint64(500) {
		rng, c := rand.New(rand.NewPCG(seed, 0)), newTestCluster()
		var history []string
		run := func(command string) {
			defer func() {
				if p := recover(); p != nil {
					t.Fatalf("seed %d: %v after:\n%s\n%s", seed, p, strings.Join(history, "\n"), command)
				}
			}()
			history = append(history, command+"\n----\n"+c.run(command)+"\n")
		}
		run("start")
		for range 60 {
			run(randomCommand(rng, c))
		}
		for _, command := range []string{
			"immediate 1 Down", "immediate 2 Down", "immediate 3 Down",
			"lose-lease", "respond 1 HomeRefused", "tick n=2",
		} {
			run(command)
		}
		if c.attempt.state != ended {
			t.Fatalf("seed %d: the attempt is still %v after:\n%s", seed, c.attempt.state, strings.Join(history, "\n"))
		}
	}
}

func randomCommand(rng *rand.Rand, c *testCluster) string {
	pick := func(words ...string) string { return words[rng.IntN(len(words))] }
	node, shards := 1+rng.IntN(3), fmt.Sprintf("%d,%d", rng.IntN(4), rng.IntN(4))
	switch {
	case rng.IntN(8) == 0:
		return pick("tick", "tick n=15", "panic", "lose-lease", "abort Restarted", fmt.Sprint("disk ", node),
			fmt.Sprintf("move %d %d", rng.IntN(4), node), fmt.Sprint("immediate ", node),
			fmt.Sprint("immediate ", node, " ", pick("Unsent", "Unreachable", "Lost")),
			fmt.Sprint("respond ", node, " ", pick("Failed", "Rejected", "HomeRefused", "StillPrepared", "Down")))
	case c.attempt.state == ended:
		return "retry"
	case c.last == Continue:
		return pick("run "+shards, "prepare", "prepare "+shards+" writes")
	case c.last == Ready:
		return "commit"
	case c.attempt.state == running:
		return fmt.Sprint("respond ", node, " ", pick("Ran", "Ran wrote", "Waiting", "Wound"))
	}
	return fmt.Sprint("respond ", node, " ", pick("Ran", "Ran", "Begun", "Decided", "Aborted"))
}
